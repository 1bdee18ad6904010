"""Receives traces by OTLP over HTTP on loopback, and appends each export request to a file as a line of JSON.

Arguments: the port and the file.
"""

import http.server
import json
import sys
import threading
from pathlib import Path

from google.protobuf.json_format import MessageToDict
from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest

PROTOBUF = "application/x-protobuf"
LOCK = threading.Lock()


class Receiver(http.server.BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        is_export = self.path == "/v1/traces" and self.headers.get("content-type") == PROTOBUF
        if is_export:
            line = json.dumps(MessageToDict(ExportTraceServiceRequest.FromString(body)))
            with LOCK, Path(sys.argv[2]).open("a", encoding="utf-8") as file:
                file.write(line + "\n")
        self.send_response(200 if is_export else 404)
        self.send_header("content-type", PROTOBUF)
        self.send_header("content-length", "0")
        self.end_headers()


http.server.ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Receiver).serve_forever()
