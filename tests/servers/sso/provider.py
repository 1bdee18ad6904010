"""Serves oidc-provider-mock on a free port of loopback. Clients must register, and must send a nonce."""

import logging
import os
import re

import oidc_provider_mock
from flask import Response
from werkzeug.serving import make_server

os.environ["AUTHLIB_INSECURE_TRANSPORT"] = "1"
logging.getLogger("werkzeug").setLevel(logging.WARNING)
app = oidc_provider_mock.app(require_client_registration=True, require_nonce=True)


@app.after_request
def remove_style_sheet(response: Response) -> Response:
    """Its pages load a style sheet from the internet, and tests stay on loopback."""
    if response.mimetype == "text/html":
        response.set_data(re.sub(rb"<link\b[^>]*>", b"", response.get_data()))
    return response


server = make_server("127.0.0.1", 0, app, threaded=True)
print(f"http://127.0.0.1:{server.server_port}", flush=True)
server.serve_forever()
