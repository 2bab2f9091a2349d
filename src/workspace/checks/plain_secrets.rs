//! Checks that unencrypted secrets stay out of git.

use crate::base::gitignore;
use crate::base::problem::Problem;
use crate::base::span::Source;
use crate::secrets::{SecretsFileForm, SecretsStore};

pub(crate) fn exposed_to_git(store: &SecretsStore) -> Option<Problem> {
    let file = store.file(SecretsFileForm::Plain);
    let name = file.file_name()?.display();
    (file.exists() && gitignore::is_exposed(file)).then(|| {
        let message = format!("git does not ignore {name}, which has the unencrypted secrets");
        Problem::error(&Source::new(file.display().to_string(), ""), "HAC-E464", 0..0, message).help(format!(
            "add the line {name} to {}; if the file is tracked, also run `git rm --cached {name}` there, \
             and rotate the secrets that were pushed",
            gitignore::beside(file).display()
        ))
    })
}
