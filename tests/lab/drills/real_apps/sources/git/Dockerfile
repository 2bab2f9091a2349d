FROM lab/base:1
COPY gitea /usr/local/bin/
COPY app.ini /data/
USER git
ENV HOME=/data
CMD ["gitea", "--work-path", "/data", "--config", "/data/app.ini", "web"]
