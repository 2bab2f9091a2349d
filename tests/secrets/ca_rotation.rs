//! Tests of CA rotation with `hacluster secrets rotate authority`.

use hacluster::secrets::CaRotationStage;

use super::SecretsFixture;

#[test]
fn only_one_ca_rotation_can_be_in_progress() {
    let fixture = SecretsFixture::encrypted(&[]);
    let result = fixture.run(&["secrets", "rotate", "authority", "etcd.root"], "");
    let dir_prefix = format!("{}/", fixture.project.path().display());
    assert_eq!(result.code, 0, "{}", result.err);
    insta::assert_snapshot!(result.out.replace(&dir_prefix, ""), @"
    secrets.age has new values for etcd.root. The next `hacluster apply` rolls it out.
    secrets.age has the next authority. It takes three `hacluster apply`, each of which says what the next one does: hosts trust both, certificates are issued anew, hosts trust the new one only.
    ");
    let stored = fixture.stored_secrets();
    assert_eq!(
        (stored.ca_rotation_stage(), &stored.authority),
        (Some(CaRotationStage::Trust), &fixture.secrets.authority)
    );
    assert_eq!(stored.current_and_previous("etcd.root").len(), 2);
    let result = fixture.run(&["secrets", "rotate", "authority"], "");
    assert_eq!(result.code, 1);
    insta::assert_snapshot!(result.err, @"
    error: the authority is being replaced already, 1 of 3: every host learns to trust the next one too; certificates stay
    hint: `hacluster apply` goes on with it; after the last one it can be replaced again
    ");
    assert_eq!(fixture.stored_secrets(), stored);
    let result = fixture.run(&["secrets", "list"], "");
    assert!(result.out.contains("every certificate of the cluster; rotation in progress"), "{}", result.out);
}
