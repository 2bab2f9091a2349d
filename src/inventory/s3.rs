//! The `[s3]` table.

use super::table::table;
use super::value::Switch;
use super::value::text::{Bucket, Endpoint, Region, SecretName, Text};

table! {
    /// `[s3]`: a bucket at any S3-compatible service.
    S3 {
        /// true by default if the table is present
        enabled: Switch;
        /// host name, such as "s3.eu-central-003.backblazeb2.com"; add the port if it is not 443
        endpoint: Endpoint;
        /// name of an existing bucket
        bucket: Bucket;
        /// path prefix in the bucket; defaults to the cluster name
        prefix: Option<Text>;
        /// region, which some services require
        region: Region = "us-east-1".into();
        /// access key ID with write permission for the bucket
        access_key: SecretName = "secret://s3-access-key".into();
        /// secret access key
        secret_key: SecretName = "secret://s3-secret-key".into();
    }
}
