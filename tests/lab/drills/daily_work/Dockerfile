FROM lab/wagtail:1
WORKDIR /app
ENV PYTHONPATH=/opt/wagtail DJANGO_SETTINGS_MODULE=cms.settings.local
COPY . .
USER nobody
CMD ["python3", "-m", "gunicorn", "--bind=:8080", "--threads=4", "--no-control-socket", "cms.wsgi"]
