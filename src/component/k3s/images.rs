//! The `images` resource kind, which keeps container images on a node so that pods can move there
//! during an Internet outage.
//!
//! K3s can pull a list itself, but tries only once, never unpins an image, and rejects digests.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::base::shell::{quote, words};
use crate::facts::{Fact, Facts, Needs, View};
use crate::inventory::value::image::full_name;
use crate::playbook::resource::change::{ActualState, Change, Fields};
use crate::playbook::resource::{
    BundleFile, File, Prerequisite, Removable, RemovalPolicy, RemovalStage, ResolveError, Resolver,
    ResourceKind, Script,
};
use crate::secrets::secret::Secret;

const FUNCTIONS: &str = include_str!("images.sh");
/// The directory from which K3s imports images. The kubelet never garbage-collects these images.
const IMAGES_DIR: &str = "/var/lib/rancher/k3s/agent/images";
/// The name of the field that lists the images supplied by the offline bundle.
const BUNDLED_FIELD: &str = "brought";
/// The name of the field that lists the images that are stored and safe from garbage collection.
const STORED_FIELD: &str = "stored";
const PINNED_QUERY: &str = r#"k3s ctr -n k8s.io images ls -q 'labels."io.cri-containerd.pinned"==pinned'"#;
/// The supported architectures, each as its `uname -m` name and its name in image manifests.
pub const ARCHITECTURES: [(&str, &str); 2] = [("x86_64", "amd64"), ("aarch64", "arm64")];

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Images {
    /// The name of this set of images, which describes their purpose.
    pub name: String,
    /// The image references, including registry and tag: `docker.io/library/traefik:3.7`.
    pub list: Vec<String>,
    /// The file names of the image archives that the offline bundle contains.
    #[serde(skip)]
    pub bundled: BTreeSet<String>,
}

/// Returns the file name of an image's archive in the offline bundle. `arch` is a name from `uname
/// -m`.
pub fn image_archive_name(image: &str, arch: &str) -> String {
    format!("{}.{arch}.tar", image.replace('/', "+").replace(':', "="))
}

impl Images {
    /// Returns the path of the record of these images. K3s ignores its extension.
    pub fn path(&self) -> String {
        format!("{IMAGES_DIR}/{}.list", self.name)
    }

    fn full_names(&self) -> Vec<String> {
        self.list.iter().map(|image| full_name(image)).collect()
    }

    fn list_file(&self) -> File {
        let lines: String = self.full_names().iter().flat_map(|image| [image, "\n"]).collect();
        File { text: Some(Secret::new(lines)), ..File::literal(&self.path(), "") }
    }

    /// Returns the path on the host of an archive from the offline bundle.
    fn archive_path(&self, archive: &str) -> String {
        format!("{IMAGES_DIR}/{}.images.{archive}", self.name)
    }

    /// Returns each bundled image with its archive name, if `keep` accepts that name.
    fn bundled_images(&self, keep: impl Fn(&str) -> bool) -> Vec<(&String, &String)> {
        let file = |image: &String| {
            ARCHITECTURES.iter().find_map(|(arch, _)| self.bundled.get(&image_archive_name(image, arch)))
        };
        let all = self.list.iter().filter_map(|image| Some((image, file(image)?)));
        all.filter(|(_, file)| keep(file)).collect()
    }

    fn bundled_names(&self, keep: impl Fn(&str) -> bool) -> String {
        let images = self.bundled_images(keep).into_iter().map(|(image, _)| image.as_str());
        images.collect::<Vec<_>>().join(", ")
    }
}

impl ResourceKind for Images {
    fn record_bundled(&mut self, bundle_files: &BTreeSet<String>) {
        let files = |image: &String| ARCHITECTURES.map(|(arch, _)| image_archive_name(image, arch));
        self.bundled = self.list.iter().flat_map(files).filter(|file| bundle_files.contains(file)).collect();
    }

    fn name(&self) -> String {
        self.name.clone()
    }

    fn paths(&self) -> Vec<&str> {
        vec![IMAGES_DIR]
    }

    fn add_needs(&self, needs: &mut Needs) {
        needs.add_file(&self.path());
        needs.queries.insert(PINNED_QUERY.to_owned());
        for archive in &self.bundled {
            needs.add_path(&self.archive_path(archive));
        }
    }

    fn desired_state(&self) -> Option<Fields> {
        let mut want = self.list_file().desired_state()?;
        want.insert(STORED_FIELD.to_owned(), self.full_names().join(", "));
        if !self.bundled.is_empty() {
            want.insert(BUNDLED_FIELD.to_owned(), self.bundled_names(|_| true));
        }
        Some(want)
    }

    fn actual_state(&self, host: &Facts, cluster: &View) -> ActualState {
        let exists = |file: &str| matches!(host.paths.get(&self.archive_path(file)), Some(Fact::Present(_)));
        match self.list_file().actual_state(host, cluster) {
            ActualState::Fields(mut fields) => {
                fields.insert(BUNDLED_FIELD.to_owned(), self.bundled_names(exists));
                let mut stored = self.full_names();
                // While K3s is stopped, its own step reports that.
                if let Some(Fact::Present(pinned)) = host.query_outputs.get(PINNED_QUERY) {
                    stored.retain(|image| pinned.lines().any(|line| line == image));
                }
                fields.insert(STORED_FIELD.to_owned(), stored.join(", "));
                ActualState::Fields(fields)
            }
            other => other,
        }
    }

    fn observes_only_desired_version(&self) -> bool {
        true
    }

    fn required_bundle_files(&self, change: &Change) -> Vec<BundleFile> {
        let field = change.fields().iter().find(|field| field.name == BUNDLED_FIELD);
        let is_missing =
            |image: &str| field.is_some_and(|field| !field.from.split(", ").any(|present| present == image));
        let all = self.bundled_images(|_| true).into_iter().filter(|(image, _)| is_missing(image));
        all.map(|(image, file)| BundleFile { file: file.clone(), source: image.clone() }).collect()
    }

    fn apply_script(&self, change: &Change) -> Script {
        let name = quote(&self.name);
        if matches!(change, Change::Remove) {
            return Script::new(format!(
                "{FUNCTIONS}\nhac_images {name}\nhac_keep_images {name}\nhac_drop {}",
                quote(&self.path())
            ));
        }
        let all =
            self.list.iter().flat_map(|image| ARCHITECTURES.map(|(arch, _)| image_archive_name(image, arch)));
        let all: Vec<String> = all.collect();
        let [archives, images] = [all, self.full_names()].map(|list| words(list.iter().map(String::as_str)));
        let prefix = format!("{FUNCTIONS}\nhac_images {name} {archives}\nhac_keep_images {name} {images}\n");
        Script::new(prefix + self.list_file().apply_script(change).expose())
    }

    fn resolve(&mut self, resolver: &dyn Resolver) -> Result<(), ResolveError> {
        let arch = format!(".{}.tar", resolver.facts().identity.arch);
        self.bundled.retain(|file| file.ends_with(&arch));
        Ok(())
    }

    fn implicit_prerequisites(&self) -> Vec<Prerequisite> {
        self.list_file().implicit_prerequisites()
    }

    fn derived_path(&self) -> Option<String> {
        Some(self.path())
    }
}

impl Removable for Images {
    fn removal_policy(&self) -> RemovalPolicy {
        RemovalPolicy::InStage(RemovalStage::Objects)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::facts::{PathFact, PathType};
    use crate::plan::ledger::Ledger;
    use crate::plan::{Assessment, DriftVerdict, drift_verdict};
    use crate::playbook::resource::{FieldChange, Kind};

    const TRAEFIK: &str = "docker.io/library/traefik:v3.7.15";
    const FILE: &str = "docker.io+library+traefik=v3.7.15.x86_64.tar";

    fn add_file(host: &mut Facts, path: &str) {
        let root = || "root".to_owned();
        let fact = PathFact {
            kind: PathType::File,
            mode: "0644".to_owned(),
            owner: root(),
            group: root(),
            target: None,
        };
        host.paths.insert(path.to_owned(), Fact::Present(fact));
    }

    #[test]
    fn a_listed_image_that_the_node_lacks_is_a_change() {
        let digest = format!("sha256:{}", "0".repeat(64));
        let list = ["you/app:1".to_owned(), "redis".to_owned(), format!("localhost:5000/a:1@{digest}")];
        let images = Images { name: "shop".to_owned(), list: list.into(), bundled: BTreeSet::new() };
        let full =
            format!("docker.io/you/app:1\ndocker.io/library/redis:latest\nlocalhost:5000/a@{digest}\n");
        let mut host = Facts::default();
        add_file(&mut host, &images.path());
        host.hashes.insert(images.path().into(), Fact::Present(crate::playbook::resource::sha256(&full)));
        for (pinned, changes) in [(&*full, 0), (&full[20..], 1)] {
            host.query_outputs.insert(PINNED_QUERY.to_owned(), Fact::Present(pinned.to_owned()));
            assert_eq!(images.diff(&host, &View::default()).fields().len(), changes);
        }
    }

    #[test]
    fn a_new_tag_is_pending_and_a_deleted_image_is_drift() {
        let kind = |image: &str| -> Kind {
            serde_json::from_value(serde_json::json!({ "images": { "name": "app", "list": [image] } }))
                .unwrap()
        };
        let (id, path, view) = ("n1/images:app", format!("{IMAGES_DIR}/app.list"), View::default());
        let mut ledger = Ledger::new("cold", "salt".into());
        let applied = ledger.protect_hashes(&kind(TRAEFIK).manage().desired_state().unwrap());
        ledger.resources.insert(id.to_owned(), applied);
        let mut host = Facts::default();
        add_file(&mut host, &path);
        host.hashes
            .insert(path.into(), Fact::Present(crate::playbook::resource::sha256(&format!("{TRAEFIK}\n"))));
        for (image, pinned, expected) in
            [("traefik:v4", TRAEFIK, DriftVerdict::Pending), (TRAEFIK, "", DriftVerdict::Drift)]
        {
            host.query_outputs.insert(PINNED_QUERY.to_owned(), Fact::Present(pinned.to_owned()));
            let kind = kind(image);
            let ActualState::Fields(have) = kind.manage().actual_state(&host, &view) else { panic!() };
            let change = kind.manage().diff(&host, &view);
            let mut found = Assessment::new(0, id.into(), "n1", kind, change);
            found.have = Some(have);
            assert_eq!(drift_verdict(&found, Some(&ledger)), expected, "{image}");
        }
    }

    /// Without an offline bundle, no image needs uploading. With a bundle, only the archives that
    /// the host lacks are uploaded.
    #[test]
    fn a_bundled_image_is_uploaded_only_once() {
        let mut images =
            Images { name: "ingress".to_owned(), list: vec![TRAEFIK.to_owned()], bundled: BTreeSet::new() };
        let (mut host, view) = (Facts::default(), View::default());
        add_file(&mut host, &images.path());
        let listed = crate::playbook::resource::sha256(&format!("{TRAEFIK}\n"));
        host.hashes.insert(images.path().into(), Fact::Present(listed));
        assert_eq!(images.diff(&host, &view), Change::None);

        images.record_bundled(&[FILE.to_owned(), "another.tar".to_owned()].into());
        let change = images.diff(&host, &view);
        let field =
            FieldChange { name: BUNDLED_FIELD.to_owned(), from: String::new(), to: TRAEFIK.to_owned() };
        assert_eq!(change, Change::Update(vec![field]));
        assert_eq!(
            images.required_bundle_files(&change),
            [BundleFile { file: FILE.to_owned(), source: TRAEFIK.to_owned() }]
        );

        add_file(&mut host, &images.archive_path(FILE));
        assert_eq!(images.diff(&host, &view), Change::None);
    }
}
