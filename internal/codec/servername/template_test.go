package servername

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const usual Template = "b{broker}-n{node}.kafka.test:443"

func TestBadTemplates(t *testing.T) {
	require.NoError(t, usual.Validate(1))
	for template, want := range map[string]string{
		"b{broker}.kafka.test":              "host:port",
		"b{broker}.kafka.test:0":            "host:port",
		"b{broker}.kafka.test:65536":        "host:port",
		"b{broker}.kafka.test:44{node}":     "host:port",
		"kafka.test:9{broker}":              "host:port",
		"ssl://b{broker}.kafka.test:443":    "host:port",
		"n{node}.kafka.test:443":            "{broker} once",
		"b{broker}.{broker}.kafka.test:443": "{broker} once",
		"b{broker}.{rack}.kafka.test:443":   "braces",
		"b{broker}{node}.kafka.test:443":    "must follow",
		"b{broker}0.kafka.test:443":         "must follow",
		"b{broker}:443":                     "one dot",
		"127.0.0.{broker}:443":              "DNS name",
		"B{broker}.kafka.test:443":          "lower case",
		"b_{broker}.kafka.test:443":         "DNS name",
		"b{broker}.kafka.test.:443":         "DNS name",

		strings.Repeat("b", 60) + "{broker}.test:443":   "DNS name",
		strings.Repeat("b.", 125) + "{broker}.test:443": "DNS name",
	} {
		require.ErrorContains(t, Template(template).Validate(1), want, template)
	}
}

func TestServerNames(t *testing.T) {
	for name, want := range map[string]int32{"b0-n1.kafka.test": 0, "b100-n22.kafka.test": 100, "B4-N1.Kafka.Test": 4} {
		id, ok := usual.Broker(name)
		require.True(t, ok, name)
		require.Equal(t, want, id)
	}
	for _, name := range []string{
		"", "kafka.test", "b-n1.kafka.test", "b4-n.kafka.test", "b-4-n1.kafka.test", "b4-n1.kafka", "b4-n1.kafka.test.other",
		"b2147483648-n1.kafka.test", "b4-n{node}.kafka.test",
	} {
		_, ok := usual.Broker(name)
		require.False(t, ok, name)
	}
}

func FuzzTemplate(f *testing.F) {
	f.Add(string(usual), uint64(3), int32(100), "b4-n1.kafka.test")
	f.Add("1{broker}.n{node}:1", uint64(1), int32(0), "")
	f.Fuzz(func(t *testing.T, text string, node uint64, broker int32, name string) {
		template := Template(text)
		id, _ := template.Broker(name)
		require.GreaterOrEqual(t, id, int32(0))
		host, _, ok := template.ForNode(node).Address(broker)
		if template.Validate(node) != nil || broker < 0 {
			return
		}
		require.True(t, ok)
		id, ok = template.Broker(host)
		require.True(t, ok)
		require.Equal(t, broker, id)
	})
}
