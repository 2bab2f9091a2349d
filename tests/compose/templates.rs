//! Projects whose Compose file is a template.

use super::{cluster, json_lines, locations, problems, report, service, write};

const TEMPLATE: &str = "templates/wiki.yaml";

#[test]
fn shell_and_go_syntax_is_not_jinja() {
    let foreign = "    command: echo $${#A} {{.Name}} {{ json .State }} {{if .A}}a{{end}}\n    entrypoint: echo $${B%#}\n";
    let jinja = "    hostname: {{ host.name }}{# a ${#b} #}\n    user: {{ '{{.A}} ${#b}'|tojson }}\n    \
        stop_signal: a{% raw %}{{.B}}{% endraw %}b";
    let cluster = cluster("wiki.yaml", "");
    write(&cluster, TEMPLATE, service(&format!("{foreign}{jinja}")));
    let rendered = "    hostname: node1    user: \"{{.A}} ${#b}\"\n    stop_signal: a{{.B}}b";
    assert_eq!(
        json_lines(&cluster, &["render", "wiki.yaml", "--on", "node1"]).last().unwrap()["text"],
        service(&format!("{foreign}{rendered}"))
    );
    write(&cluster, TEMPLATE, service(&format!("{foreign}    user: '{{{{NAME}}}}'")));
    let found = problems(&cluster);
    assert!(
        matches!(&found[..], [(at, text)] if at == "E080 templates/wiki.yaml:6" && text.contains("{% raw %}")),
        "{found:?}"
    );
}

#[test]
fn problems_are_warnings_at_the_line_of_the_template() {
    let cluster = cluster("wiki.yaml", "");
    let lines = "{% if true %}\n    env_file: [.env, db.env]\n{% endif %}\n    ports: ['{{ postgres.port }}:1']\n    volumes: [./data:/a]";
    write(&cluster, TEMPLATE, service(lines));
    insta::assert_snapshot!(report(&cluster));
    let step = "[patch]\nplaybook = \"compose\"\n[[step]]\nname = \"own\"\n\
        file = { path = \"/etc/hacluster/compose/wiki/db.env\", content = \"\" }\n";
    write(&cluster, "playbooks/own.toml", step);
    assert_eq!(locations(&cluster), ["W442 cluster.toml:32"]);
}

#[test]
fn a_template_is_found_by_its_path() {
    for file in ["./wiki.yaml", TEMPLATE] {
        let cluster = cluster(file, "");
        write(&cluster, TEMPLATE, service("    hostname: {{ host.name }}"));
        let rendered = json_lines(&cluster, &["render", "wiki.yaml", "--on", "node1"]).pop().unwrap();
        assert_eq!(rendered["id"], "node1/file:/etc/hacluster/compose/wiki/compose.yaml");
    }
}

#[test]
fn a_template_in_another_encoding_is_refused_with_the_conversion() {
    let cluster = cluster("wiki.yaml", "");
    write(&cluster, TEMPLATE, b"services:\n  # M\xfcller\n");
    insta::assert_snapshot!(report(&cluster));
}
