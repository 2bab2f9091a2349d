# Formats the rows of tests/bench/tuning as a Markdown table. A row has the name of a configuration,
# followed by the output of `workload.sh measure`.

def median: sort | (.[(length - 1) / 2 | floor] + .[length / 2 | floor]) / 2;
def two_decimals: . * 100 | round / 100;
def row: "| " + (map(tostring) | join(" | ")) + " |";
def geometric_mean: map(log) | add / length | exp;
def with_range: "\(median | round) (\(min | round) to \(max | round))";

[inputs | split(" ")]
| group_by(.[0])
| map({name: .[0][0], columns: map(.[1:] | map(tonumber)) | transpose})
| map(.speeds = (.columns | map(median) | [.[0], .[1], 1 / .[2], 1 / .[3]]))
| INDEX(.name) as $by_name
| "median (range) of \(.[0].columns[0] | length) rounds",
  (["Settings", "Read-write, tps", "Read-only, tps", "Sort, ms", "Index, ms", "Temporary files, MB",
    "Geometric mean of speeds"] | row, (map("---") | row)),
  ($by_name["default", "hacluster", "pigsty", "autobase"] // empty
    | [.name, (.columns[:4][] | with_range), (.columns[4] | median / 1e6 | round),
       ((.speeds | geometric_mean) / ($by_name.default.speeds | geometric_mean) | two_decimals)]
    | row),
  (["hacluster's speed relative to the defaults",
    (range(4) | $by_name.hacluster.speeds[.] / $by_name.default.speeds[.] | two_decimals), "", ""] | row)
