services:
  wiki:
    image: keeper:1
    restart: always
    stop_grace_period: 1s
    env_file: wiki.env
    volumes:
      - pages:/pages
      - shared:/shared
      - ./uploads:/uploads
      - ./notes:/notes
      - ./greet.sh:/greet:ro
      - /srv/wiki:/files
      - /srv/media:/media
volumes:
  pages: {}
  shared: {external: true}
