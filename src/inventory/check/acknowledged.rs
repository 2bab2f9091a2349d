//! Checks that `cluster.acknowledged_warnings` lists only codes of warnings.

use crate::base::hint::Hint;
use crate::base::printed_command::HACLUSTER;
use crate::base::problem::Problem;
use crate::inventory::Inventory;
use crate::inventory::codes::codes;

pub(crate) fn known_codes(inventory: &Inventory) -> Vec<Problem> {
    let built_in = codes().map(|(code, _)| code).filter(|code| code.starts_with("HAC-W"));
    let declared = inventory.catalog.components().flat_map(|component| &component.validations);
    let known: Vec<&str> = built_in.chain(declared.filter_map(|refusal| refusal.warning)).collect();
    let listed = inventory.cluster.acknowledged_warnings.iter().enumerate();
    let unknown = listed.filter(|(_, code)| !known.contains(&&***code));
    let problem = |(index, code): (usize, &str)| {
        let spellings = [code.to_owned(), format!("HAC-{code}")];
        let suggestion =
            known.iter().find(|known| spellings.iter().any(|code| known.eq_ignore_ascii_case(code)));
        let help = match suggestion {
            Some(suggestion) => Hint::replace("write", format!("{suggestion:?}")),
            None if code.starts_with("HAC-E") => {
                "remove the code from `acknowledged_warnings`; errors cannot be acknowledged and must be corrected".into()
            }
            None => format!("remove the code from `acknowledged_warnings`, or copy the code that `{HACLUSTER} validate` shows").into(),
        };
        let path = format!("cluster.acknowledged_warnings[{index}]");
        let message = format!("{code:?} is not the code of a warning");
        // An inventory must still load after a release has removed a warning.
        if suggestion.is_none() && code.starts_with("HAC-W") {
            return inventory.problem("HAC-W017", &path, message).warning().help(help);
        }
        inventory.problem("HAC-E017", &path, message).help(help)
    };
    unknown.map(|(index, code)| problem((index, code))).collect()
}
