//! The problems that `validate` finds in a project's files.

use std::os::unix::fs::symlink;

use super::{MAIN, cluster, json_lines, locations, problems, report, service, table, write};

const PORTS: &str = r#"x-base: &base
  image: web:1
  ports: ["${DB_PORT:-5432}:5432"]
services:
  a:
    <<: [*base]
  b:
    <<: *base
    ports:
      - {target: 1, published: "$ETCD"}
      - 5433-5435:1-3
      - 5432:5432/udp
      - 127.0.0.1:2480:1
      - 8008-8010:1
      - "5432"
      - ${SECRET_PORT}:1
      - 0.0.0.0:9000:1
      - "[::]:9000:1"
      - ${EMPTY:+5432}${UNSET-${EMPTY:-9100}}:1
  c: {image: web:1, profiles: [debug], ports: ["5432:1"]}
  d: {image: web:1, profiles: [extra], ports: ["9000:1"]}
"#;

#[test]
fn ports_are_checked_against_the_node_and_other_projects() {
    let variables =
        "env = { ETCD = 2479, COMPOSE_PROFILES = \"extra\" }\nsecrets = { SECRET_PORT = \"secret://p\" }\n";
    let others =
        format!("{}{}standby = \"node1\"\n", table("blog", "blog", "node1"), table("shop", "shop", "node2"));
    let cluster = cluster(MAIN, &format!("{variables}{others}"));
    write(&cluster, MAIN, PORTS);
    write(&cluster, "wiki/.env", "ETCD=1\nexport EMPTY='' # none\n");
    write(&cluster, "blog/docker-compose.yml", service("    ports: ['9100:80']"));
    write(&cluster, "shop/compose.yml", service("    ports: ['9000:80']"));
    let found = problems(&cluster)
        .into_iter()
        .map(|(at, text)| format!("{at} {}\n", text.split(';').next().unwrap()));
    insta::assert_snapshot!(found.collect::<String>());
}

#[test]
fn overrides_extends_and_includes_are_merged() {
    let cluster = cluster(MAIN, "");
    let main = "include: [db/db.yaml]\nservices:\n  web: {image: a, ports: ['5432:1']}\n  \
        job: {extends: {file: base/base.yaml, service: base}}\n";
    write(&cluster, MAIN, main);
    write(&cluster, "wiki/compose.override.yaml", "services:\n  web:\n    ports: !override ['2479:1']\n");
    write(&cluster, "wiki/base/base.yaml", "services:\n  base:\n    image: a\n    env_file: job.env\n");
    write(&cluster, "wiki/db/db.yaml", service("    ports: ['$PORT:1']").replace("  web", "  db"));
    write(&cluster, "wiki/db/.env", "PORT=5434\n");
    assert_eq!(
        locations(&cluster),
        ["E441 wiki/base/base.yaml:4", "E442 wiki/compose.override.yaml:3", "E442 wiki/db/db.yaml:4"]
    );
    assert!(problems(&cluster)[0].1.starts_with("wiki/base/job.env does not exist"));
}

#[test]
fn each_writable_mount_is_backed_up_or_named() {
    let cluster = cluster(MAIN, "directories = [\"/srv/wiki\"]");
    let mounts = "./data:/a /srv/wiki/files:/b pages:/c /d /var/run/docker.sock:/e /srv/music:/f:z,ro /srv/media:/g \
        nas:/h /var/lib/postgresql:/i /var/lib/postgresql/17/cold/base:/j ${PWD}/logs:/k";
    let mounts: String = mounts.split(' ').map(|mount| format!("      - {mount}\n")).collect();
    let volumes = "volumes:\n  pages:\n  nas: {driver_opts: {type: nfs, device: ':/wiki'}}";
    write(&cluster, MAIN, service(&format!("    volumes:\n{mounts}{volumes}")));
    insta::assert_snapshot!(report(&cluster));
    write(&cluster, MAIN, service("    volumes: [./data:/a, {type: bind, source: /srv/media, target: /b}]"));
    let stores = json_lines(&cluster, &["explain", "data"]);
    let store = |name: &str| stores.iter().find(|row| row["store"] == name).unwrap();
    assert_eq!(store("compose-wiki")["paths"][2], "/etc/hacluster/compose/wiki/data");
    assert_eq!(store("compose-wiki_mounts")["paths"][0], "/srv/media");
    assert_eq!(store("compose-wiki_mounts")["is_protected"], false);
}

#[test]
fn an_unprotected_mount_does_not_take_over_the_volume_of_an_application() {
    let app = "[[app]]\nname = \"shop\"\nimage = \"shop:1\"\nworker = true\nhosts = [\"node1\"]\nvolumes = { \"/a\" = \"/srv/media/shop\" }";
    let cluster = cluster(MAIN, app);
    write(&cluster, MAIN, service("    volumes: [/srv/media:/a]"));
    assert!(json_lines(&cluster, &["explain", "data"]).iter().any(|row| row["store"] == "app-shop"));
}

#[test]
fn mistakes_are_reported_at_their_line() {
    let mistakes = [
        "\tports: [1]",
        "\u{a0}\u{a0}restart: always",
        "    image: web:2",
        "    ports: [\n      '80:80'\n    restart: always",
        "    ports: 80:80",
        "    ports: ['70000:80']",
        "    command: echo ${#A}",
        "    command: ${KEY:?set it}",
        "    command: echo $KEY $$HOME",
        "    volumes: [data/files:/a]",
        "    volumes: ['C:\\data:/a']",
        "    volumes: ['.\\data:/a']",
        "    volumes: [../data:/a]",
        "    volumes: [./nginx.conf:/a]",
        "    volumes: [./keys:/a:ro]",
        "    volumes: [./project.json:/a:ro]",
        "    volumes: [./run.sh:/a:ro]",
        "    env_file: [{path: a.env, required: false}, b.env]",
        "    env_file: bad.env",
        "    extends: web",
        "  db:\n    build: db",
        "  db:\n  image: db:1",
        "volume: {}",
    ];
    let tables: String =
        (1..mistakes.len()).map(|n| table(&format!("p{n}"), &format!("wiki/{n:02}.yaml"), "node1")).collect();
    let cluster = cluster("wiki/00.yaml", &tables);
    for (n, mistake) in mistakes.iter().enumerate() {
        write(&cluster, &format!("wiki/{n:02}.yaml"), service(mistake));
    }
    write(&cluster, "wiki/project.json", "{}");
    write(&cluster, "wiki/run.sh", "#!/bin/sh\r\n");
    write(&cluster, "wiki/bad.env", "A='1\n2'\nB=\"3\n");
    symlink("../cluster.toml", cluster.path().join("wiki/keys")).unwrap();
    insta::assert_snapshot!(report(&cluster));
}

#[test]
fn misspelled_keys_and_undeclared_names_get_a_warning() {
    let cluster = cluster(MAIN, "");
    let uses = "    networks: [default, front]\n    secrets: [{source: key}]\n    configs: [site]\n    x-note: a\n  \
        db:\n    image: db:1\n    networks:\n      back:\n";
    write(&cluster, MAIN, service(&format!("{uses}    volume: [data:/a]")));
    assert_eq!(locations(&cluster), [4, 5, 6, 11, 12].map(|line| format!("W440 wiki/compose.yaml:{line}")));
    assert!(report(&cluster).contains("did you mean `volumes`?"));
    let declared =
        "networks: {front: , back: }\nsecrets: {key: {environment: A}}\nconfigs: {site: {content: a}}";
    write(&cluster, MAIN, service(&format!("{uses}{declared}")));
    assert_eq!(report(&cluster), "");
}

#[test]
fn files_are_read_as_editors_save_them() {
    let text = service("    # Müller\n    ports: ['5432:1']");
    let utf16: Vec<u8> = [0xfeff].into_iter().chain(text.encode_utf16()).flat_map(u16::to_le_bytes).collect();
    let latin1: Vec<u8> = text.chars().map(|c| u8::try_from(c).unwrap()).collect();
    let loose = service("    hostname: web\n    ports: ['5432:1']\n    command: [\n    a, b\n    ]");
    let cluster = cluster(MAIN, "");
    for (bytes, location, cause) in [
        (
            format!("\u{feff}{}", text.replace('\n', "\r\n")).into_bytes(),
            "E442 wiki/compose.yaml:5",
            "port 5432",
        ),
        (text.replace('\n', "\r").into_bytes(), "E442 wiki/compose.yaml:5", "port 5432"),
        (loose.into_bytes(), "E442 wiki/compose.yaml:5", "port 5432"),
        (format!("```yaml\n{text}```\n").into_bytes(), "E440 wiki/compose.yaml:1", "invalid YAML"),
        (text.replace("web:\n", "web:\u{a0}\n").into_bytes(), "E440 wiki/compose.yaml:3", "plain spaces"),
        (utf16, "E440 wiki/compose.yaml:1", "not UTF-8"),
        (latin1, "E440 wiki/compose.yaml:4", "not UTF-8"),
        (Vec::new(), "E440 wiki/compose.yaml:1", "no `services`"),
    ] {
        write(&cluster, MAIN, bytes);
        let found = problems(&cluster);
        assert!(matches!(&found[..], [(at, text)] if at == location && text.contains(cause)), "{found:?}");
    }
}

#[test]
fn the_directory_of_the_inventory_is_never_sent() {
    let cluster = cluster("compose.yaml", "");
    write(&cluster, "compose.yaml", service("    volumes: ['.:/src:ro']"));
    assert!(report(&cluster).starts_with("E441 compose.yaml:4 the path \".\" contains the inventory"));
}

#[test]
fn a_missing_file_is_reported_in_the_inventory_and_does_not_stop_operations() {
    let cluster = cluster(MAIN, "");
    write(&cluster, "wiki/docker-compose.yml", service(""));
    insta::assert_snapshot!(report(&cluster));
    let output = cluster.run(&["output"]);
    assert!(output.code == 0 && output.err.contains("HAC-W128"), "{}", output.err);
}
