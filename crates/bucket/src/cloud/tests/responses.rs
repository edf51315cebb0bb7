//! What a node concludes from odd responses and from headers.

use super::*;
use crate::SplitBucket;

#[test]
fn the_404_of_a_proxy_is_an_outage_once_the_store_has_sent_its_own() {
    let plain = || response(404, "404 page not found");
    for (url, code) in [(S3, "NoSuchKey"), (GOOGLE, "NoSuchKey"), (AZURE, "BlobNotFound")] {
        let bucket =
            Script::of([plain(), error(404, code), plain(), plain(), plain(), plain(), error(404, code)])
                .open(url);
        assert_eq!(bucket.get("run/1", None).unwrap(), None, "a store need not send codes");
        assert_eq!(bucket.get("run/1", None).unwrap(), None);
        for error in [
            bucket.get("run/1", Some(0..1)).unwrap_err(),
            bucket.size("run/1").unwrap_err(),
            bucket.list("run/", "").unwrap_err(),
            bucket.delete(&keys(1)).unwrap_err(),
        ] {
            assert!(
                error.kind() == io::ErrorKind::Other && error.to_string().contains("proxy"),
                "{url}: {error}"
            );
        }
        assert_eq!(bucket.get("run/1", None).unwrap(), None);
    }
}

#[test]
fn a_missing_key_in_a_bulk_delete_is_gone() {
    let failure = |key, code| {
        format!("<Error><Key>shop/log/{key}</Key><Code>{code}</Code><Message>no</Message></Error>")
    };
    let document =
        format!("<DeleteResult>{}{}</DeleteResult>", failure(0, "NoSuchKey"), failure(2, "AccessDenied"));
    let undeleted = Script::of([response(200, &document)]).open(S3).delete_each(&keys(3)).unwrap().unwrap();
    assert_eq!(undeleted.keys, ["log/2"]);
    assert_eq!(undeleted.error.kind(), io::ErrorKind::PermissionDenied);
}

#[test]
fn only_kms_without_a_bucket_key_gets_a_warning() {
    for (encryption, has_key, warnings) in [("AES256", "", 0), ("aws:kms", "true", 0), ("aws:kms", "", 1)] {
        let encrypted = with(ok(), "x-amz-server-side-encryption", encryption);
        let bucket =
            Script::of([with(encrypted, "x-amz-server-side-encryption-bucket-key-enabled", has_key)])
                .open(S3);
        bucket.create("log/1", &BODY).unwrap();
        assert_eq!(bucket.properties().cost_warnings().count(), warnings);
    }
}

#[test]
fn the_bytes_and_the_throttling_of_a_wal_bucket_are_counted_too() {
    let bucket = Arc::new(Script::of([response(200, "part")]).open(S3));
    let wal = Arc::new(Script::of([response(503, ""), response(200, "a slot")]).open(S3));
    let both = SplitBucket { bucket, wal, folder: "log/" };
    both.create("log/1", &BODY).unwrap_err();
    both.get("log/1", None).unwrap();
    both.get("run/1", None).unwrap();
    let Properties { throttled_requests, sent_bytes, received_bytes, .. } = both.properties();
    assert_eq!([throttled_requests, sent_bytes, received_bytes], [1, 9, 10]);
}
