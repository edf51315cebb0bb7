//! Separates the words that an application generates, such as numbers and UUIDs, from the rest of a name.

/// A word of this length counts as generated, even if it has no digit.
const GENERATED_WORD_LEN: usize = 20;
const TEMPLATE_WORDS: usize = 16;

/// The parts of a name between its punctuation.
pub fn words_of(name: &str) -> impl Iterator<Item = &str> + Clone {
    name.split(|letter: char| !letter.is_alphanumeric())
}

/// Whether a word is likely to be the same in all names of one application.
pub fn is_fixed(word: &str) -> bool {
    word.len() < GENERATED_WORD_LEN && !word.bytes().any(|byte| byte.is_ascii_digit())
}

/// The first words of a name, with `#` in place of each generated one. The log stores it, so it must not change.
pub fn template_of(name: &str) -> String {
    let words = words_of(name).take(TEMPLATE_WORDS);
    Vec::from_iter(words.map(|word| if is_fixed(word) { word } else { "#" })).join("-")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn t_310_a_template_keeps_the_words_that_are_not_generated() {
        let name = "shop.eu-3f2a1b4c-9d0e-4abc-8def-0123456789ab-producer_12";
        assert_eq!(template_of(name), "shop-eu-#-#-#-#-#-producer-#");
        assert_eq!(template_of(&"a-".repeat(10_000)).len(), 2 * TEMPLATE_WORDS - 1);
    }
}
