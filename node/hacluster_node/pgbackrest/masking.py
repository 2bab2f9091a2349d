"""Turns masking rules into SQL expressions, and finds the columns that may need a rule."""

import re
from dataclasses import dataclass

from hacluster_node.host_agent.process import AgentError

DIGITS = 16
DOMAIN = "@example.org"
PERSON = "user|customer|person|people|employee|contact|member|patient|account|client|author|student|guest|subscriber"
PERSONAL_NAME = re.compile(
    r"(^|_)((first|last|full|middle|given|family|maiden|fore|sur|nick|display|real|legal|f|l|shipping|billing|delivery"
    rf"|recipient|sender|buyer|owner|(card|account)?holder|{PERSON})_?name"
    r"|(e?mail|ip|home|billing|shipping|street)?addr(ess)?(es|line)?|e?mail|street|city|zip_?(code)?|post(al)?_?code"
    r"|((tele|cell|mobile)?phone|tel|mobile|fax|passport|(credit)?card|social_?security)(no|num|number)?"
    r"|(account|routing|licen[cs]e|insurance|vat)_?(no|num|number)|(dateof)?birth\w*|dob|ssn|iban|cvv|salary"
    r"|(tax|national)_?id|pass(word|wd|phrase)(hash)?|pwd|secret|(access|refresh|auth)?token|credential|t?otp"
    r"|(api|access|private|secret|session)_?key|ip|latitude|longitude|lat|lng|lon)s?($|_|\d)"
)
PERSONAL_TABLE = re.compile(PERSON)
# The values of `clear` for a column that cannot be null, by the name or else by the category of its type.
EMPTY_VALUES = {
    **dict.fromkeys(["json", "jsonb", "A"], "{}"),
    **dict.fromkeys(["bytea", "tsvector", "S"], ""),
    **dict.fromkeys(["N", "B", "T"], "0"),
    "D": "1970-01-01 00:00",
    "I": "0.0.0.0",
}


@dataclass(frozen=True)
class Column:
    # `table` and `quoted` are quoted for SQL, and `table` includes the schema.
    table: str
    quoted: str
    name: str
    # The name and the category of the type, or of the base type of a domain.
    type: str
    category: str
    length: int | None
    is_required: bool
    is_generated: bool
    has_rows: bool
    is_inherited: bool

    def __str__(self) -> str:
        return f"{self.table.removeprefix('public.')}.{self.quoted}"

    def looks_personal(self) -> bool:
        name = re.sub(r"(?<=[a-z])(?=[A-Z])", "_", self.name).lower()
        if self.is_generated or self.is_inherited or self.category == "B" or name.endswith(("_at", "_count")):
            return False
        is_name = name == "name" and bool(PERSONAL_TABLE.search(self.table.lower()))
        is_key = name.endswith("_id") and not name.endswith(("tax_id", "national_id"))
        # A search vector has the words of other columns, which can be in another table.
        is_personal_type = self.category == "I" or self.type == "tsvector"
        return is_name or is_personal_type or (not is_key and bool(PERSONAL_NAME.search(name)))

    def masked(self, method: str, key: str, digits: int) -> str:
        """Returns the expression for the column's masked value. Equal values give equal results in all columns."""
        if method == "keep" or self.is_generated:
            return self.quoted
        if method == "clear":
            if not self.is_required:
                return "null"
            if (empty := EMPTY_VALUES.get(self.type, EMPTY_VALUES.get(self.category))) is None:
                raise AgentError(f"cannot clear {self}: it is NOT NULL, and the type {self.type} has no empty value")
            return f"'{empty}'"
        text = f"lower({self.quoted}::text)" if self.type == "citext" else f"{self.quoted}::text"
        digest = f"encode(sha256(convert_to('{key}' || {text}, 'UTF8')), 'hex')"
        if method == "hash" and self.type == "uuid":
            return f"left({digest}, 32)"
        if self.category != "S":
            raise AgentError(f'"{method}" does not apply to {self}, whose type is {self.type}', 'use "clear"')
        if method == "hash":
            return f"left({digest}, {digits})"
        if self.length and self.length < DIGITS + len(DOMAIN):
            raise AgentError(f"{self} is too short for a masked address", 'use "hash"')
        return f"left({digest}, {DIGITS}) || '{DOMAIN}'"


def spread(rules: dict[Column, str], links: list[tuple[Column, Column]]) -> dict[Column, str]:
    """Extends each rule to the columns that have the same values through a foreign key, a partition or inheritance."""
    rules = dict(rules)
    pairs = links + [(other, one) for one, other in links]
    while added := {other: rules[one] for one, other in pairs if one in rules and other not in rules}:
        rules |= added
    for one, other in links:
        if rules.get(one) != rules.get(other):
            raise AgentError(f"{one} and {other} have the same values, but different rules", "keep only one rule")
    return rules


def hash_lengths(columns: list[Column], links: list[tuple[Column, Column]]) -> dict[Column, int]:
    """Gives linked columns the length that fits into the shortest of them."""
    digits = {column: min(DIGITS, column.length or DIGITS) for column in columns}
    while unequal := [(one, other) for one, other in links if digits[one] != digits[other]]:
        for one, other in unequal:
            digits[one] = digits[other] = min(digits[one], digits[other])
    return digits
