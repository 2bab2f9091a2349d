//! Tests that the image of a built application follows exactly the files that the builder receives.

use std::fs;

use crate::cli::{TestProject, VALID_INVENTORY};

fn project(build: &str) -> TestProject {
    let project =
        TestProject::new(&format!("{VALID_INVENTORY}[docker]\n[[app]]\nname = 'web'\nbuild = '{build}'\n"));
    write(&project, &format!("{build}/Dockerfile"), "FROM scratch\n");
    project
}

fn write(project: &TestProject, name: &str, text: &str) {
    let path = project.path().join(name);
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, text).unwrap();
}

fn image(project: &TestProject) -> String {
    let output = project.run(&["graph", "--steps"]);
    let image = output.out.split_whitespace().find(|word| word.starts_with("localhost/hacluster/"));
    image.unwrap_or_else(|| panic!("{}{}", output.out, output.err)).to_owned()
}

#[test]
fn ignored_files_and_the_files_of_the_cluster_are_not_part_of_the_image() {
    let project = project(".");
    write(&project, ".dockerignore", "\u{feff}*.log\r\n/docs/\r\n!docs/keep\r\n**/*.pyc\r\nDockerfile\r\n");
    let mut last = image(&project);
    for name in ["a.log", "docs/a", "b.pyc", ".git/index", "cluster.toml.old", "bundle/a"] {
        write(&project, name, "x");
    }
    let inventory = fs::read_to_string(project.path().join("cluster.toml")).unwrap();
    write(&project, "cluster.toml", &format!("{inventory}port = 1234\n"));
    assert_eq!(image(&project), last);
    for name in ["docs/keep", "src/a.log", "Dockerfile"] {
        write(&project, name, "x");
        assert_ne!(std::mem::replace(&mut last, image(&project)), last, "{name}");
    }
}

#[test]
fn every_checkout_has_the_same_image() {
    let image = image(&project("My Site"));
    assert!(image.starts_with("localhost/hacluster/my-site:"), "{image}");
    assert_eq!(self::image(&project("My Site")), image);
}

#[test]
fn a_missing_dockerfile_is_an_error_unless_the_image_is_pinned() {
    let project = project("site");
    let image = image(&project);
    fs::remove_file(project.path().join("site/Dockerfile")).unwrap();
    for command in ["validate", "plan"] {
        let output = project.run(&[command]);
        assert!(output.code == 1 && output.err.contains("HAC-E460"), "{}", output.err);
    }
    let inventory = fs::read_to_string(project.path().join("cluster.toml")).unwrap();
    write(&project, "cluster.toml", &format!("{inventory}image = '{image}'\n"));
    assert_eq!((project.run(&["validate"]).code, self::image(&project)), (0, image));
}

#[test]
fn the_files_of_other_clusters_are_not_part_of_the_image() {
    let project = project(".");
    write(&project, ".dockerignore", "\\#*\\#\n\\[id\\]\n");
    write(&project, "deploy/README", "");
    let before = image(&project);
    write(&project, "deploy/staging.toml", VALID_INVENTORY);
    assert_eq!(project.run(&["--file", "deploy/staging.toml", "secrets", "init"]).code, 0);
    fs::copy(project.path().join("deploy/staging.secrets.toml"), project.path().join("copy")).unwrap();
    write(&project, "tomorrow", "{\n  \"hacluster_plan\": 1\n}");
    for name in
        ["deploy/staging.secrets.age", "deploy/secrets.replaced/1", "deploy/cluster.lock", "#notes#", "[id]"]
    {
        write(&project, name, "x");
    }
    assert_eq!(image(&project), before);
    write(&project, "deploy/secrets.toml", "# the application's own");
    assert_ne!(image(&project), before);
}
