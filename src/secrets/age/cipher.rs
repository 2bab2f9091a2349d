//! Generates keys, and encrypts and decrypts files in the age format.

use std::io::{self, Read as _, Write as _};

use ::age::armor::{ArmoredReader, ArmoredWriter, Format};
use ::age::secrecy::ExposeSecret as _;
use ::age::{DecryptError, Decryptor, Encryptor, Recipient, ssh, x25519};

use super::AgeError;
use super::identity::{Identity, PassphrasePrompt};
use crate::secrets::secret::Secret;

/// Returns a new public key and the content of its private key file.
pub fn generate_key() -> (String, Secret) {
    let key = x25519::Identity::generate();
    let public = key.to_public().to_string();
    let file = Secret::new(format!("# public key: {public}\n{}\n", key.to_string().expose_secret()));
    (public, file)
}

/// Encrypts `text` to all recipients and returns it ASCII-armored.
pub fn encrypt(recipients: &[&str], text: &Secret) -> Result<String, AgeError> {
    let recipients = recipients.iter().map(|text| parse_recipient(text)).collect::<Result<Vec<_>, _>>()?;
    let armor = || {
        let encryptor =
            Encryptor::with_recipients(recipients.iter().map(AsRef::as_ref)).map_err(io::Error::other)?;
        let mut writer =
            encryptor.wrap_output(ArmoredWriter::wrap_output(Vec::new(), Format::AsciiArmor)?)?;
        writer.write_all(text.expose().as_bytes())?;
        String::from_utf8(writer.finish()?.finish()?).map_err(io::Error::other)
    };
    armor().map_err(|error| AgeError::Encryption(error.to_string()))
}

fn parse_recipient(text: &str) -> Result<Box<dyn Recipient>, AgeError> {
    let key = text.split_whitespace().take(2).collect::<Vec<_>>().join(" ");
    match (key.parse::<x25519::Recipient>(), key.parse::<ssh::Recipient>()) {
        (Ok(native), _) => Ok(Box::new(native)),
        (_, Ok(ssh)) => Ok(Box::new(ssh)),
        _ => Err(AgeError::Encryption(format!("{key} is not a valid recipient"))),
    }
}

/// Decrypts a binary or ASCII-armored file with the first identity that matches one of its recipients.
pub fn decrypt(
    identities: &[Identity],
    file: &[u8],
    prompt: Option<PassphrasePrompt>,
) -> Result<Secret, AgeError> {
    let mut binary = Vec::new();
    ArmoredReader::new(file.trim_ascii_start()).read_to_end(&mut binary).map_err(|_| AgeError::Corrupt)?;
    for identity in identities {
        let decryptor = Decryptor::new_buffered(&binary[..]).map_err(|_| AgeError::Corrupt)?;
        let keys = identity.keys_for(&binary, prompt)?;
        match decryptor.decrypt(keys.iter().map(AsRef::as_ref)) {
            // hacluster encrypts only UTF-8 text, so any other content means a corrupt file.
            Ok(reader) => return io::read_to_string(reader).map(Secret::new).map_err(|_| AgeError::Corrupt),
            Err(DecryptError::NoMatchingKeys) => {}
            Err(_) => return Err(AgeError::Corrupt),
        }
    }
    let keys = identities.iter().map(Identity::display_path).collect::<Vec<_>>().join(", ");
    Err(AgeError::NoMatchingKey { keys })
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;
    use std::process::Command;

    use super::*;
    use crate::base::replace::replace_file;

    fn shell(directory: &Path, script: &str) -> Vec<u8> {
        let output = Command::new("sh").args(["-ec", script]).current_dir(directory).output().unwrap();
        assert!(output.status.success(), "{script}: {}", String::from_utf8_lossy(&output.stderr));
        output.stdout
    }

    /// Earlier releases wrote their files with the `age` program.
    #[test]
    fn files_are_interchangeable_with_the_age_program() {
        let directory = tempfile::tempdir().unwrap();
        let (dir, (public, private)) = (directory.path(), generate_key());
        replace_file(&dir.join("native"), private.expose()).unwrap();
        fs::write(dir.join("native.pub"), public).unwrap();
        shell(dir, "ssh-keygen -q -t ed25519 -N '' -C 'two words' -f ssh");
        for key in ["native", "ssh"] {
            let identities = [Identity::read(&dir.join(key)).unwrap().unwrap()];
            for form in ["", "--armor", "--armor | sed 's/$/\\r/'", "--armor; echo"] {
                let file = shell(dir, &format!("printf text | age -R {key}.pub {form}"));
                assert_eq!(decrypt(&identities, &file, None).unwrap().expose(), "text", "{key} {form}");
                assert!(matches!(
                    decrypt(&identities, &file[..file.len() - 50], None),
                    Err(AgeError::Corrupt)
                ));
            }
            let recipient = fs::read_to_string(dir.join(format!("{key}.pub"))).unwrap();
            fs::write(dir.join("file"), encrypt(&[&recipient], &Secret::new("text")).unwrap()).unwrap();
            assert_eq!(shell(dir, &format!("age -d -i {key} file")), b"text");
        }
    }

    #[test]
    fn a_passphrase_is_requested_only_for_a_recipient() {
        let dir = tempfile::tempdir().unwrap();
        let script = "ssh-keygen -q -t ed25519 -a 1 -N sesame -f key; printf text | age -R key.pub";
        let file = shell(dir.path(), script);
        let keys = [Identity::read(&dir.path().join("key")).unwrap().unwrap()];
        assert_eq!(decrypt(&keys, &file, Some(|_| Some(Secret::new("sesame")))).unwrap().expose(), "text");
        assert!(matches!(
            decrypt(&keys, &file, Some(|_| Some(Secret::new("wrong")))),
            Err(AgeError::Locked { .. })
        ));
        let other = shell(dir.path(), &script.replace("key;", "other;").replace("key.pub", "other.pub"));
        assert!(matches!(
            decrypt(&keys, &other, Some(|_| panic!("prompted"))),
            Err(AgeError::NoMatchingKey { .. })
        ));
    }
}
