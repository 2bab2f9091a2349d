FROM lab/base:1
WORKDIR /app
ENV DJANGO_SETTINGS_MODULE=settings PYTHONPATH=/app
COPY . .
USER nobody
CMD ["python3", "-m", "gunicorn", "--bind=:8080", "--workers=1", "django.core.wsgi:get_wsgi_application()"]
