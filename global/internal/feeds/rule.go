package feeds

import (
	"errors"
	"strings"
)

// Rule is a price rule: how a node combines the prices of its sources into one. source.Rule is an alias of it, so a
// method would become public.
type Rule string

// The price rules. A new one needs a case in ParseRule, and in vote in global/source/internal/rules.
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
func RuleOrFirst(rule Rule) Rule {
	if parsed, err := ParseRule(string(rule)); err != nil || parsed != rule {
		return First
	}
	return rule
}
