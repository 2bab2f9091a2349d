FROM lab/base:1
COPY . /app
USER 991
CMD ["python3", "/app/server.py"]
