//! Tests of the HTML plan report against fake hosts.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use super::plan::plan;
use super::{TestProject, converged_sections, fake_host_with, fake_probers};
use crate::cmd::html_file::write_html;

#[tokio::test]
async fn html_report_is_private_and_contains_no_secret() {
    let project = TestProject::new().with_secrets();
    let workspace = project.workspace();
    let older = ("contents", "NONCE item 0\nvia 10.0.0.1\npassword hunter2\nNONCE done 0");
    let hash = format!("{}  /etc/route", "0".repeat(64));
    let hosts = [("n1", fake_host_with(&converged_sections(&workspace, "n1"), &[older, ("hashes", &hash)]))];
    let (_, report) = plan(&project, &fake_probers(&hosts)).await;
    let path = project.file().with_file_name("plan.html");
    for _ in 0..2 {
        write_html(&report.html("now", true).unwrap(), &path).unwrap();
        let page = fs::read_to_string(&path).unwrap();
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
        assert!(page.contains("password (patroni.rest)") && !page.contains("hunter2"), "{page}");
        assert_eq!(workspace.masked(&page), page);
        let outside = page.replace("http://www.w3.org/2000/svg", "");
        assert!(!outside.contains("://") && !outside.contains("url("), "it needs no network");
    }
    let refused = write_html(&report.html("now", true).unwrap(), &project.file()).unwrap_err();
    assert!(refused.message.starts_with("refusing to overwrite "));
    assert!(refused.message.ends_with(": it is not a hacluster report"));
}
