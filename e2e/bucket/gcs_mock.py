"""A mock of the XML API of Google Cloud Storage with the bucket `events`.

It follows Google's documentation. Decision 58 says what the emulators lack.

    python3 gcs_mock.py PORT
"""

import base64
import email.utils
import http.server
import sys
import threading
import urllib.parse
import uuid
from xml.etree import ElementTree
from xml.sax.saxutils import escape

import google_crc32c

TOKEN = "ottla-secret"
# Google may return fewer keys than a client allows. With so few, most listings have several pages.
PAGE_KEYS = 5
MIN_PART_BYTES = 5 << 20

lock, objects, uploads = threading.Lock(), {}, {}


def error(status, code):
    return status, f"<Error><Code>{code}</Code><Message>refused by the mock</Message></Error>", {}


def checksum(body):
    return base64.b64encode(google_crc32c.Checksum(body).digest()).decode()


def etag(body):
    return f'"{checksum(body)}"'


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def serve(self):
        url = urllib.parse.urlsplit(self.path)
        self.bucket, _, self.key = urllib.parse.unquote(url.path[1:]).partition("/")
        self.query = dict(urllib.parse.parse_qsl(url.query, keep_blank_values=True))
        self.body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        with lock:
            status, content, headers = self.refusal() or self.answer()
        content = content.encode() if isinstance(content, str) else content
        self.send_response(status)
        for name, value in (headers | {"Content-Length": len(content)}).items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_PUT = do_POST = do_DELETE = serve

    def refusal(self):
        if self.headers["Authorization"] != f"Bearer {TOKEN}":
            return error(401, "AuthenticationRequired")
        if self.bucket != "events":
            return error(404, "NoSuchBucket")
        if self.command in ("PUT", "POST") and "Content-Length" not in self.headers:
            return error(411, "MissingContentLength")
        # Unlike Google, the mock demands the checksum.
        if self.command == "PUT" and self.headers["x-goog-hash"] != f"crc32c={checksum(self.body)}":
            return error(400, "BadDigest")
        return None

    def answer(self):
        if "uploads" in self.query or "uploadId" in self.query:
            return self.upload()
        if not self.key:
            return self.list() if self.query.get("list-type") == "2" else error(400, "InvalidArgument")
        if self.command == "PUT":
            if self.headers["x-goog-if-generation-match"] == "0" and self.key in objects:
                return error(412, "PreconditionFailed")
            objects[self.key] = self.body
            return 200, "", {"ETag": etag(self.body)}
        if self.key not in objects:
            return error(404, "NoSuchKey")
        if self.command == "DELETE":
            del objects[self.key]
            return 204, "", {}
        return self.read(objects[self.key])

    def read(self, body):
        headers = {"ETag": '"1"', "Last-Modified": email.utils.formatdate(0, usegmt=True)}
        if "Range" not in self.headers:
            return 200, body, headers
        first, last = map(int, self.headers["Range"].removeprefix("bytes=").split("-"))
        if first >= len(body):
            return error(416, "InvalidRange")
        last = min(last, len(body) - 1)
        return 206, body[first : last + 1], headers | {"Content-Range": f"bytes {first}-{last}/{len(body)}"}

    def list(self):
        after = self.query.get("continuation-token", self.query.get("start-after", ""))
        keys = sorted(key for key in objects if key.startswith(self.query.get("prefix", "")) and key > after)
        time = "<LastModified>1970-01-01T00:00:00.000Z</LastModified>"
        rows = [f"<Contents><Key>{escape(key)}</Key><Size>{len(objects[key])}</Size>{time}</Contents>" for key in keys]
        if len(keys) > PAGE_KEYS:
            rows[PAGE_KEYS:] = [f"<NextContinuationToken>{escape(keys[PAGE_KEYS - 1])}</NextContinuationToken>"]
        return 200, f"<ListBucketResult>{''.join(rows)}</ListBucketResult>", {}

    def upload(self):
        if "x-goog-if-generation-match" in self.headers or "If-None-Match" in self.headers:
            return error(400, "NotImplemented")
        if "uploads" in self.query:
            uploads[name := uuid.uuid4().hex] = {}
            return 200, f"<InitiateMultipartUploadResult><UploadId>{name}</UploadId></InitiateMultipartUploadResult>", {}
        if (name := self.query["uploadId"]) not in uploads:
            return error(404, "NoSuchUpload")
        if self.command == "PUT":
            uploads[name][self.query["partNumber"], etag(self.body)] = self.body
            return 200, "", {"ETag": etag(self.body)}
        if self.command == "DELETE":
            del uploads[name]
            return 204, "", {}
        listed = ElementTree.fromstring(self.body)
        parts = [uploads[name].get((part.findtext("PartNumber"), part.findtext("ETag"))) for part in listed]
        if None in parts or any(len(part) < MIN_PART_BYTES for part in parts[:-1]):
            return error(400, "InvalidPart")
        objects[self.key] = b"".join(parts)
        del uploads[name]
        return 200, '<CompleteMultipartUploadResult><ETag>"1"</ETag></CompleteMultipartUploadResult>', {}


class Server(http.server.ThreadingHTTPServer):
    request_queue_size = 256


if __name__ == "__main__":
    Server(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
