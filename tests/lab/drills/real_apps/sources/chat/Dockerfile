FROM lab/base:1
ARG GREETING
RUN mkdir /www && echo "$GREETING" >/www/index.html
CMD ["false"]
