// Package logfield keeps the console format of the log short, while the JSON format has fixed keys.
package logfield

import (
	"slices"

	"go.uber.org/zap"
	"go.uber.org/zap/buffer"
	"go.uber.org/zap/zapcore"
)

// JSONOnly marks a field that programs expect, but that tells a reader nothing new. [Console] leaves it out.
func JSONOnly(f zap.Field) zap.Field { return zap.Inline(jsonOnly(f)) }

type jsonOnly zap.Field

// MarshalLogObject implements zapcore.ObjectMarshaler.
func (f jsonOnly) MarshalLogObject(enc zapcore.ObjectEncoder) error {
	zap.Field(f).AddTo(enc)
	return nil
}

// Console returns zap's console encoder, without empty strings and the fields of [JSONOnly].
func Console(cfg zapcore.EncoderConfig) zapcore.Encoder {
	return console{zapcore.NewConsoleEncoder(cfg)}
}

type console struct{ zapcore.Encoder }

// Clone implements zapcore.Encoder.
func (c console) Clone() zapcore.Encoder { return console{c.Encoder.Clone()} }

// AddString implements zapcore.Encoder. The fields of Logger.With come this way.
func (c console) AddString(key, value string) {
	if value != "" {
		c.Encoder.AddString(key, value)
	}
}

// EncodeEntry implements zapcore.Encoder.
func (c console) EncodeEntry(e zapcore.Entry, fields []zap.Field) (*buffer.Buffer, error) {
	return c.Encoder.EncodeEntry(e, slices.DeleteFunc(slices.Clone(fields), isHidden))
}

func isHidden(f zap.Field) bool {
	_, marked := f.Interface.(jsonOnly)
	return marked || f.Type == zapcore.StringType && f.String == ""
}
