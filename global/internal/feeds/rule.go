package feeds

import (
	"errors"
	"strings"
)

// Rule is a price rule: how a node combines the prices of its sources into one. The released source.Rule can't be an
// alias of it without changing the API, so RuleOrFirst converts that type where it enters.
type Rule string

// The price rules. A new one needs a source.Rule constant, and a case in ParseRule, in the rules package's vote,
// and in node's openSource.
const (
	First  Rule = "first"
	Median Rule = "median"
)

// ParseRule parses a value of GP_PRICERULE, or a rule in the feeds file.
func ParseRule(text string) (Rule, error) {
	switch rule := Rule(strings.ToLower(text)); rule {
	case First, Median:
		return rule, nil
	}
	return "", errors.New("want first or median")
}

// RuleOrFirst returns the rule that applies when a program has set rule without parsing it: First, unless it is
// exactly one of the rules.
func RuleOrFirst[T ~string](rule T) Rule {
	if parsed, err := ParseRule(string(rule)); err == nil && parsed == Rule(rule) {
		return parsed
	}
	return First
}
