package nodes

import (
	"maps"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/codec/servername"
)

func named(id uint64, template servername.Template) Node {
	n := node(id)
	n.Settings = []Setting{TemplateSetting(template.ForNode(id))}
	return n
}

func TestANodeIsAdvertisedByItsTemplate(t *testing.T) {
	const template = "b{broker}-n{node}.test:443"
	one, two := named(1, template), named(2, template)
	require.Empty(t, Differences(&one, &two))
	require.False(t, one.SameAddresses(&two))
	im := (&Image{}).With(one).With(two)
	require.Equal(t, map[string]int32{"b0-n1.test": 443, "b0-n2.test": 443}, maps.Collect(im.Serving(0)))
	require.Equal(t, map[string]int32{"b5000-n2.test": 443}, maps.Collect(im.Others(1, 5000)))
}

func TestATemplateWithoutTheNodeIsACommonAddress(t *testing.T) {
	one, two := named(1, "b{broker}.test:443"), named(2, "b{broker}.test:443")
	require.True(t, one.SameAddresses(&two))
}
