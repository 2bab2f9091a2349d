//! Owns the table about a bucket of S3. Must not know who keeps what in it.

use super::table::table;
use super::text::{Bucket, Endpoint, Region, SecretName, Text};
use super::value::Switch;

table! {
    /// `[s3]`: a bucket at any service that speaks S3.
    S3 {
        /// off without the table
        enabled: Switch;
        /// where it is: "s3.eu-central-003.backblazeb2.com", with a port where that is not 443
        endpoint: Endpoint;
        /// name of the bucket, which is there already
        bucket: Bucket;
        /// folder in it; the cluster's name by default
        folder: Option<Text>;
        /// region, which some services ask for
        region: Region = "us-east-1".into();
        /// id of the key that may write there
        access_key: SecretName = "secret://s3-access-key".into();
        /// the key itself
        secret_key: SecretName = "secret://s3-secret-key".into();
    }
}
