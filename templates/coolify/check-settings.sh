#!/bin/sh
# Managed by hacluster. Refuses new settings with which Coolify could not open or decrypt its database.
# usage: check-settings NEW_FILE
installed=/etc/hacluster/coolify/env
keys() { grep -E '^(APP_KEY|DB_PASSWORD|REDIS_PASSWORD)=' "$1"; }
if [ -e $installed ] && [ "$(keys $installed)" != "$(keys "$1")" ]; then
    echo "Coolify needs the previous app_key, database_password and redis_password; restore them from $installed" >&2
    exit 1
fi
