#!/usr/bin/python3
"""An SMTP server and an HTTP server that append each message to `mail.log` or to `PATH.log`.

The HTTP server also stands in for Slack, PagerDuty, Telegram and ntfy. It exits after three hours.
"""

import email
import email.policy
import json
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from aiosmtpd.controller import Controller

ADDRESS = "192.168.15.1"
RESPONSES = {"slack": "ok", "telegram": '{"ok": true, "result": {"message_id": 1, "chat": {"id": 1}}}'}


def record(name, **fields):
    with Path(f"{name}.log").open("a") as log:
        print(json.dumps({"time": time.time(), **fields}), file=log)


class Mailbox:
    async def handle_DATA(self, _server, session, envelope):
        message = email.message_from_bytes(envelope.content, policy=email.policy.default)
        text = message.get_body(("plain",)).get_content()
        record("mail", sender=session.peer[0], subject=message["Subject"], text=text, hello=session.host_name)
        return "250 OK"


class Webhooks(BaseHTTPRequestHandler):
    def do_GET(self):
        self.respond("ok")

    def do_POST(self):
        name = self.path.split("?")[0].split("/")[1]
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        sender = self.client_address[0]
        record(name, sender=sender, path=self.path, authorization=self.headers["Authorization"], body=body)
        self.respond(RESPONSES.get(name, "{}"))

    def respond(self, text):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(text.encode())

    def log_message(self, *_):
        pass


Controller(Mailbox(), hostname=ADDRESS, port=2525, ready_timeout=60).start()
threading.Thread(target=ThreadingHTTPServer((ADDRESS, 8080), Webhooks).serve_forever, daemon=True).start()
time.sleep(3 * 3600)
