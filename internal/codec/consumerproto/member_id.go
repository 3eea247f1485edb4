package consumerproto

import (
	"encoding/base64"
	"encoding/hex"
	"strings"
)

// ShortID writes a UUID in the 22 characters that Kafka uses for the members of a consumer group. Other text stays as it is.
func ShortID(uuid string) string {
	raw, err := hex.DecodeString(strings.ReplaceAll(uuid, "-", ""))
	if err != nil || len(raw) != 16 {
		return uuid
	}
	return base64.RawURLEncoding.EncodeToString(raw)
}
