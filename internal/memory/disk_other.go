//go:build !linux && !darwin

package memory

import "os"

func freeBytes(*os.File) (n int64, known bool) { return 0, false }
