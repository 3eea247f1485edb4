package daemon

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestEachAlternativeOfAnExpressionHasASample(t *testing.T) {
	for expression, want := range map[string][]string{
		"":                      nil,
		".*":                    {anyName},
		"billing|bills|mail-.+": {"billing", "bills", "mail-" + anyName},
		"com.example.app":       {"com.example.app"},
		`^app(-eu)?-\d+$`:       {"app-eu-0", "app-0"},
		"a|b":                   {"a", "b"},
		"g[1-3]":                {"g1", "g2", "g3"},
		"(":                     nil,
	} {
		assert.ElementsMatch(t, want, sampleNames(expression), expression)
	}
	assert.Len(t, sampleNames("(aa|bb|cc){20}"), maxSamples)
}
