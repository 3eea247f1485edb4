package virtual

import (
	"hash/fnv"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"
)

// Keys draws the key of a record. Each trial has its own source with the same seed, so all trials of a story get the same records.
type Keys func(*rand.Rand) string

// EvenKeys draws each of n keys equally often.
func EvenKeys(n int) Keys { return func(r *rand.Rand) string { return keyName(r.IntN(n)) } }

// ZipfKeys draws the key of rank k, of n, in proportion to 1/k^exponent.
func ZipfKeys(n int, exponent float64) Keys {
	sums, sum := make([]float64, n), 0.0
	for k := range sums {
		sum += math.Pow(float64(k+1), -exponent)
		sums[k] = sum
	}
	return func(r *rand.Rand) string {
		rank, _ := slices.BinarySearch(sums, r.Float64()*sum)
		return keyName(rank)
	}
}

// With gives one more key a share of all records.
func (keys Keys) With(key string, share float64) Keys {
	return func(r *rand.Rand) string {
		if r.Float64() < share {
			return key
		}
		return keys(r)
	}
}

func keyName(rank int) string { return "k" + strconv.Itoa(rank) }

// CostByKey returns a handler time that is fixed for each key, and exponentially distributed over the keys.
func CostByKey(mean time.Duration) func(*Record) time.Duration {
	return func(r *Record) time.Duration {
		h := fnv.New64a()
		h.Write([]byte(r.Key))
		return time.Duration(rand.New(rand.NewPCG(h.Sum64(), 1)).ExpFloat64() * float64(mean))
	}
}
