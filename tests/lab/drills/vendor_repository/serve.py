"""Serves the directory `site` over HTTPS at the address of the lab's bridge."""

import functools
import http.server
import ssl


class Handler(http.server.SimpleHTTPRequestHandler):
    def finish(self):
        super().finish()
        # apt discards a response if the connection closes without a TLS shutdown.
        self.connection.unwrap()


server = http.server.ThreadingHTTPServer(("192.168.15.1", 8443), functools.partial(Handler, directory="site"))
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain("site.crt", "site.key")
server.socket = context.wrap_socket(server.socket, server_side=True)
server.serve_forever()
