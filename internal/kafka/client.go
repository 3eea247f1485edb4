package kafka

import (
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// Limits of the daemon's own requests to Kafka. A broker that accepts connections but never responds costs one RequestTimeout before
// another broker is tried; one that refuses costs almost nothing. With its retries, a request takes at most retryTimeout, and about
// 1.5 s when all brokers refuse. Slow brokers extend both timeouts; see [Directory.Patience].
const (
	requestRetries = 5
	DialTimeout    = 3 * time.Second
	RequestTimeout = 3 * time.Second
	retryTimeout   = 12 * time.Second
)

// The daemon's software name and version (KIP-511). Brokers refuse an ApiVersions request without them.
const (
	SoftwareName    = "coordinatord"
	SoftwareVersion = "1"
)

// KeepAlive detects a vanished peer within about 75 s.
var KeepAlive = net.KeepAliveConfig{Enable: true, Idle: 15 * time.Second, Interval: 15 * time.Second, Count: 4}

// newClient builds the daemon's own client. It dials nothing before its first request.
func newClient(seeds []string, security Security, log *zap.Logger, more ...kgo.Opt) (*kgo.Client, error) {
	opts := []kgo.Opt{
		kgo.SeedBrokers(seeds...),
		kgo.ClientID(SoftwareName),
		kgo.SoftwareNameAndVersion(SoftwareName, SoftwareVersion),
		kgo.DialTimeout(DialTimeout),
		kgo.ConnIdleTimeout(4 * time.Minute), // Longer than the pause between refreshes, shorter than brokers keep idle connections.
		kgo.RequestTimeoutOverhead(RequestTimeout),
		kgo.RetryTimeout(retryTimeout),
		kgo.RequestRetries(requestRetries),
		kgo.RetryBackoffFn(func(tries int) time.Duration { return min(25*time.Millisecond<<min(tries, 10), 500*time.Millisecond) }),
		kgo.WithLogger(clientLog{log.Named("kafka")}),
	}
	login, err := security.ClientOptions()
	if err != nil {
		return nil, err
	}
	client, err := kgo.NewClient(slices.Concat(opts, login, more)...)
	if err != nil {
		return nil, fmt.Errorf("cannot create the Kafka client: %w", err)
	}
	return client, nil
}

// limitClientLog returns the logger that all clients of a directory share. They log each failed connection, so a warning is written once a
// minute at most, unless the level is debug.
func limitClientLog(log *zap.Logger) *zap.Logger {
	if log.Core().Enabled(zap.DebugLevel) {
		return log
	}
	return log.WithOptions(zap.WrapCore(func(core zapcore.Core) zapcore.Core { return zapcore.NewSamplerWithOptions(core, time.Minute, 1, 0) }))
}

// clientLog passes the client's errors to zap as warnings. Its other lines repeat the directory's, and are logged at debug level.
type clientLog struct{ log *zap.Logger }

// Level implements kgo.Logger.
func (l clientLog) Level() kgo.LogLevel {
	if l.log.Core().Enabled(zap.DebugLevel) {
		return kgo.LogLevelInfo
	}
	return kgo.LogLevelError
}

// Log implements kgo.Logger.
func (l clientLog) Log(level kgo.LogLevel, msg string, keyvals ...any) {
	fields := make([]zap.Field, 0, len(keyvals)/2)
	for i := 0; i+1 < len(keyvals); i += 2 {
		fields = append(fields, zap.Any(fmt.Sprint(keyvals[i]), keyvals[i+1]))
	}
	if level == kgo.LogLevelError {
		l.log.Warn(msg, fields...)
		return
	}
	l.log.Debug(msg, fields...)
}
