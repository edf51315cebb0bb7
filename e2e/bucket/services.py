"""What the checks must know about the interface of each store: URLs, variables and headers."""

import base64
import dataclasses
import hmac
import urllib.parse

SECRET = "ottla-secret"
AZURE_KEY = base64.b64encode(SECRET.encode()).decode()
LATER = "Fri, 01 Jan 2100 00:00:00 GMT"
SAS_EXPIRY = "2100-01-01T00:00:00Z"
SAS_VERSION = "2019-12-12"
# The variables of the caller that could lead to a real store.
FOREIGN_VARIABLES = ("AWS_", "AZURE_", "GOOGLE_", "GCE_", "IDENTITY_", "OTTLA_BUCKET", "OTTLA_WAL")


@dataclasses.dataclass
class Service:
    scheme: str
    endpoint_variable: str
    credentials: dict
    secret_variable: str
    # Headers of responses for which the probe refuses a bucket, by a part of its message.
    harmful_headers: dict
    endpoint_path: str = ""

    def endpoint(self, address):
        return {self.endpoint_variable: address + self.endpoint_path}


S3 = Service(
    scheme="s3",
    endpoint_variable="AWS_ENDPOINT_URL_S3",
    credentials={"AWS_ACCESS_KEY_ID": "ottla", "AWS_SECRET_ACCESS_KEY": SECRET},
    secret_variable="AWS_SECRET_ACCESS_KEY",
    harmful_headers={
        "lifecycle": {"x-amz-expiration": f'expiry-date="{LATER}", rule-id="old"'},
        "object lock": {"x-amz-object-lock-mode": "COMPLIANCE"},
    },
)
GOOGLE = Service(
    scheme="gs",
    endpoint_variable="GOOGLE_BASE_URL",
    credentials={"GOOGLE_BEARER_TOKEN": SECRET},
    secret_variable="GOOGLE_BEARER_TOKEN",
    harmful_headers={"lifecycle": {"x-goog-expiration": LATER}, "object lock": {"x-goog-object-lock-mode": "COMPLIANCE"}},
)
AZURE = Service(
    scheme="az",
    endpoint_variable="AZURE_STORAGE_ENDPOINT",
    endpoint_path="/ottla",
    credentials={"AZURE_STORAGE_ACCOUNT_NAME": "ottla", "AZURE_STORAGE_ACCOUNT_KEY": AZURE_KEY},
    secret_variable="AZURE_STORAGE_ACCOUNT_KEY",
    harmful_headers={"object lock": {"x-ms-immutability-policy-until-date": LATER}},
)
SERVICES = {"versitygw": S3, "moto": S3, "gcs-mock": GOOGLE, "azurite": AZURE}


def account_sas():
    """It may create a container. Azurite answers a bulk delete with this kind of signature with HTTP 500."""
    return sas(f"ottla\nc\nb\nc\n\n{SAS_EXPIRY}\n\n\n{SAS_VERSION}\n", sp="c", ss="b", srt="c")


def container_sas():
    return sas(f"rwdl\n\n{SAS_EXPIRY}\n/blob/ottla/events\n\n\n\n{SAS_VERSION}\nc\n\n\n\n\n\n", sp="rwdl", sr="c")


def sas(signed, **fields):
    """A shared access signature of Azure."""
    signature = base64.b64encode(hmac.digest(SECRET.encode(), signed.encode(), "sha256"))
    return urllib.parse.urlencode(fields | {"sv": SAS_VERSION, "se": SAS_EXPIRY, "sig": signature})
