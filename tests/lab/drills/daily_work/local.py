"""The production settings of the project that `wagtail start` writes."""

import os

import dj_database_url

from . import base

globals().update({name: value for name, value in vars(base).items() if name.isupper()})
SECRET_KEY = os.environ["SECRET_KEY"]
ALLOWED_HOSTS = os.environ["ALLOWED_HOSTS"].split(",")
DATABASES = {"default": dj_database_url.config(disable_server_side_cursors=True)}
INSTALLED_APPS = [*base.INSTALLED_APPS, "django.contrib.postgres", "django_tasks_db"]
TASKS = {"default": {"BACKEND": "django_tasks_db.DatabaseBackend"}}
