//! Filters out the pending restarts that Patroni reports by mistake.

use serde_json::Value;

/// Removes the restart reasons whose old and new values are the same number, and clears the pending
/// restart if no reason remains. Patroni treats `0777` and `511` as different values.
pub(super) fn drop_false_restart_reasons(mut status: Value) -> Value {
    let number = |value: &Value| {
        let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        let octal = text.strip_prefix('0').filter(|digits| !digits.is_empty());
        octal.map_or_else(|| text.parse().ok(), |digits| i64::from_str_radix(digits, 8).ok())
    };
    let Some(reasons) = status.get_mut("pending_restart_reason").and_then(Value::as_object_mut) else {
        return status;
    };
    let before = reasons.len();
    reasons.retain(|_, values| {
        let [from, to] = [number(&values["old_value"]), number(&values["new_value"])];
        from.is_none() || from != to
    });
    if before > 0 && reasons.is_empty() {
        status["pending_restart"] = Value::Bool(false);
    }
    status
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::drop_false_restart_reasons;

    #[test]
    fn an_octal_number_equals_its_decimal_form() {
        let reason = |from: &str, to: &str| json!({ "old_value": from, "new_value": to });
        let is_pending = |reasons: serde_json::Value| {
            let status = json!({ "pending_restart": true, "pending_restart_reason": reasons });
            drop_false_restart_reasons(status)["pending_restart"] == true
        };
        assert!(!is_pending(json!({ "unix_socket_permissions": reason("0777", "511") })));
        assert!(is_pending(json!({ "unix_socket_permissions": reason("0777", "0") })));
        assert!(is_pending(json!({ "max_connections": reason("100", "50") })));
        assert!(is_pending(json!({ "huge_pages": reason("try", "on") })));
        let both = json!({ "unix_socket_permissions": reason("0777", "511"), "port": reason("1", "2") });
        assert!(is_pending(both));
        assert_eq!(
            drop_false_restart_reasons(json!({ "pending_restart": true })),
            json!({ "pending_restart": true })
        );
    }
}
