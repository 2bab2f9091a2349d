//! The `images` resource kind, which keeps container images on a node so that pods can move there
//! during an Internet outage.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::facts::{Fact, Facts, Needs, View};
use crate::resource::change::{self, Change, Fields, Have};
use crate::resource::{
    File, Manage, Packed, Prerequisite, Removal, ResolveError, Resolver, Retire, Script, Turn,
};
use crate::secret::Secret;
use crate::shell::{quote, words};

const FUNCTIONS: &str = include_str!("images.sh");
/// The directory from which K3s imports images. The kubelet never garbage-collects these images.
const FOLDER: &str = "/var/lib/rancher/k3s/agent/images";
/// The name of the field that lists the images supplied by the bundle.
const BROUGHT: &str = "brought";
/// The supported architectures, each as its `uname -m` name and its name in image manifests.
pub const ARCHITECTURES: [(&str, &str); 2] = [("x86_64", "amd64"), ("aarch64", "arm64")];

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Images {
    /// The name of this set of images, which describes their purpose.
    pub name: String,
    /// The image references, including registry and tag: `docker.io/library/traefik:3.7`.
    pub list: Vec<String>,
    /// The file names of the image archives that the bundle contains.
    #[serde(skip)]
    pub bundled: BTreeSet<String>,
}

/// Returns the file name of an image's archive in the bundle. `arch` is a name from `uname -m`.
pub fn archive(image: &str, arch: &str) -> String {
    format!("{}.{arch}.tar", image.replace('/', "+").replace(':', "="))
}

impl Images {
    /// Returns the path of the file that lists the images for K3s to pull.
    pub fn path(&self) -> String {
        format!("{FOLDER}/{}.txt", self.name)
    }

    /// Records which of the image archives are among the bundle's files.
    pub fn know(&mut self, there: &BTreeSet<String>) {
        let files = |image: &String| ARCHITECTURES.map(|(arch, _)| archive(image, arch));
        self.bundled = self.list.iter().flat_map(files).filter(|file| there.contains(file)).collect();
    }

    fn file(&self) -> File {
        let lines: String = self.list.iter().map(|image| format!("{image}\n")).collect();
        File { text: Some(Secret::new(lines)), ..File::literal(&self.path(), "") }
    }

    /// Returns the path on the host of an archive from the bundle.
    fn place(&self, archive: &str) -> String {
        format!("{FOLDER}/{}.images.{archive}", self.name)
    }

    /// Returns each bundled image with its archive name, if `keep` accepts that name.
    fn brought(&self, keep: impl Fn(&str) -> bool) -> Vec<(&String, &String)> {
        let file = |image: &String| {
            ARCHITECTURES.iter().find_map(|(arch, _)| self.bundled.get(&archive(image, arch)))
        };
        let all = self.list.iter().filter_map(|image| Some((image, file(image)?)));
        all.filter(|(_, file)| keep(file)).collect()
    }

    fn names(&self, keep: impl Fn(&str) -> bool) -> String {
        let images = self.brought(keep).into_iter().map(|(image, _)| image.as_str());
        images.collect::<Vec<_>>().join(", ")
    }
}

impl Manage for Images {
    fn name(&self) -> String {
        self.name.clone()
    }

    fn paths(&self) -> Vec<&str> {
        vec![FOLDER]
    }

    fn needs(&self, needs: &mut Needs) {
        needs.file(&self.path());
        for archive in &self.bundled {
            needs.path(&self.place(archive));
        }
    }

    fn want(&self) -> Option<Fields> {
        let mut want = self.file().want()?;
        if !self.bundled.is_empty() {
            want.insert(BROUGHT.to_owned(), self.names(|_| true));
        }
        Some(want)
    }

    fn have(&self, host: &Facts, cluster: &View) -> Have {
        let there = |file: &str| matches!(host.paths.get(&self.place(file)), Some(Fact::Present(_)));
        match self.file().have(host, cluster) {
            Have::Fields(mut fields) => {
                fields.insert(BROUGHT.to_owned(), self.names(there));
                Have::Fields(fields)
            }
            other => other,
        }
    }

    fn diff(&self, host: &Facts, cluster: &View) -> Change {
        change::compare(self.want(), self.have(host, cluster))
    }

    fn packed(&self, change: &Change) -> Vec<Packed> {
        let field = change.fields().iter().find(|field| field.name == BROUGHT);
        let missing =
            |image: &str| field.is_some_and(|field| !field.from.split(", ").any(|there| there == image));
        let all = self.brought(|_| true).into_iter().filter(|(image, _)| missing(image));
        all.map(|(image, file)| Packed { file: file.clone(), from: image.clone() }).collect()
    }

    fn apply(&self, change: &Change) -> Script {
        let name = quote(&self.name);
        if matches!(change, Change::Remove) {
            return Script::new(format!("{FUNCTIONS}\nhac_images {name}\nhac_drop {}", quote(&self.path())));
        }
        let all = self.list.iter().flat_map(|image| ARCHITECTURES.map(|(arch, _)| archive(image, arch)));
        let all: Vec<String> = all.collect();
        let brought = format!("{FUNCTIONS}\nhac_images {name} {}\n", words(all.iter().map(String::as_str)));
        Script::new(brought + self.file().apply(change).expose())
    }

    fn resolve(&mut self, with: &dyn Resolver) -> Result<(), ResolveError> {
        let arch = format!(".{}.tar", with.facts().identity.arch);
        self.bundled.retain(|file| file.ends_with(&arch));
        Ok(())
    }

    fn after(&self) -> Vec<Prerequisite> {
        self.file().after()
    }
}

impl Retire for Images {
    fn removal(&self) -> Removal {
        Removal::In(Turn::Things)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::facts::{PathFact, PathType};
    use crate::resource::Field;

    const TRAEFIK: &str = "docker.io/library/traefik:v3.7.15";
    const FILE: &str = "docker.io+library+traefik=v3.7.15.x86_64.tar";

    fn lying(host: &mut Facts, path: &str) {
        let own = || "root".to_owned();
        let fact = PathFact {
            kind: PathType::File,
            mode: "0644".to_owned(),
            owner: own(),
            group: own(),
            target: None,
        };
        host.paths.insert(path.to_owned(), Fact::Present(fact));
    }

    /// Without a bundle there is nothing to change. With one, only the missing archives are
    /// uploaded.
    #[test]
    fn an_image_of_the_bundle_is_brought_once() {
        let mut images =
            Images { name: "ingress".to_owned(), list: vec![TRAEFIK.to_owned()], bundled: BTreeSet::new() };
        let (mut host, view) = (Facts::default(), View::default());
        lying(&mut host, &images.path());
        let listed = crate::resource::sha256(&format!("{TRAEFIK}\n"));
        host.hashes.insert(images.path().into(), Fact::Present(listed));
        assert_eq!(images.diff(&host, &view), Change::None);

        images.know(&[FILE.to_owned(), "another.tar".to_owned()].into());
        let change = images.diff(&host, &view);
        let field = Field { name: BROUGHT.to_owned(), from: String::new(), to: TRAEFIK.to_owned() };
        assert_eq!(change, Change::Update(vec![field]));
        assert_eq!(images.packed(&change), [Packed { file: FILE.to_owned(), from: TRAEFIK.to_owned() }]);

        lying(&mut host, &images.place(FILE));
        assert_eq!(images.diff(&host, &view), Change::None);
    }
}
