"""A site whose pages write to the database and to Redis, and wait for a Celery task."""

import django
from celery import Celery
from django.contrib.sessions.backends.db import SessionStore
from django.core.cache import cache
from django.http import HttpResponse, HttpResponseRedirect
from django.urls import path

VERSION = "one"

django.setup()
app = Celery("shop")


@app.task(name="version")
def version():
    SessionStore().create()
    return VERSION


def home(request):
    SessionStore().create()
    cache.set("version", VERSION)
    return HttpResponse(VERSION)


urlpatterns = [
    path("", home),
    path("start", lambda request: HttpResponseRedirect("/")),
    path("task", lambda request: HttpResponse(version.delay().get(timeout=20))),
]
