//! The `[s3]` table.

use super::table::table;
use super::time_count::Days;
use super::value::Switch;
use super::value::certificates::Certificates;
use super::value::service_names::endpoint_authority;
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
        /// region, which some services require; by default, an AWS endpoint supplies the region in its name
        region: Region = "us-east-1".into();
        /// certificate of the private CA that signed the endpoint's certificate, as PEM text
        ca_certificate: Option<Certificates>;
        /// access key ID with write permission for the bucket
        access_key: SecretName = "secret://s3-access-key".into();
        /// secret access key
        secret_key: SecretName = "secret://s3-secret-key".into();
        /// days for which the bucket's object lock protects new backups, such as 21; `plan` checks the bucket
        object_lock_days: Option<Days>;
    }
}

impl S3 {
    /// Returns the region in the name of an AWS endpoint, such as `s3.eu-central-1.amazonaws.com`.
    pub(crate) fn aws_region(&self) -> Option<Region> {
        let host = endpoint_authority(&self.endpoint).split(':').next()?.to_ascii_lowercase();
        let labels = host.trim_end_matches(".cn").strip_suffix(".amazonaws.com")?.rsplit('.');
        let is_region = |label: &&str| {
            let parts: Vec<&str> = label.split('-').collect();
            matches!(parts[..], [area, _, .., number] if area.len() == 2 && number.parse::<u8>().is_ok())
        };
        labels.map(|label| label.trim_start_matches("s3-")).find(is_region).map(Region::from)
    }
}
