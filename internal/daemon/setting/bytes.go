package setting

import (
	"errors"
	"math/big"
	"regexp"
	"strconv"
	"strings"
)

// sizeWithUnit matches in lower case. A bare k, m or g is refused: Java and Kubernetes disagree on its meaning.
var sizeWithUnit = regexp.MustCompile(`^(\d{1,20}(?:\.\d{1,20})?) ?(b|[kmgt](?:b|ib?))$`)

var byteUnits = map[string]int64{"": 1, "k": 1e3, "m": 1e6, "g": 1e9, "t": 1e12, "ki": 1 << 10, "mi": 1 << 20, "gi": 1 << 30, "ti": 1 << 40}

type byteSize[T int | int32 | int64] struct{ v *T }

// Bytes is a size of at least 0: a number of bytes, or a number with a unit, such as 1.5GiB or 500MB, rounded down to whole bytes.
func Bytes[T int | int32 | int64](v *T) Value { return &byteSize[T]{v} }

func (b *byteSize[T]) Type() string   { return "size" }
func (b *byteSize[T]) String() string { return strconv.FormatInt(int64(*b.v), 10) }

func (b *byteSize[T]) Set(text string) error {
	n, ok := parseBytes(text)
	switch {
	case !ok:
		return errors.New("must be a whole number of bytes, or have a unit, such as 512MiB, 1GiB or 1GB")
	case !n.IsInt64() || int64(T(n.Int64())) != n.Int64():
		return errors.New("the value is out of range")
	}
	*b.v = T(n.Int64())
	return nil
}

func parseBytes(text string) (*big.Int, bool) {
	match := sizeWithUnit.FindStringSubmatch(strings.ToLower(text))
	if match == nil {
		return new(big.Int).SetString(text, 0)
	}
	size, _ := new(big.Rat).SetString(match[1]) // the pattern admits only decimals
	size.Mul(size, big.NewRat(byteUnits[strings.TrimSuffix(match[2], "b")], 1))
	return new(big.Int).Quo(size.Num(), size.Denom()), true
}

func (b *byteSize[T]) Check() error {
	if *b.v < 0 {
		return errors.New("must be at least 0")
	}
	return nil
}
