package keyspace

import "slices"

const (
	// Up to maxEvenClassBytes, Go's size classes are oddClassBytes and the multiples of classStepBytes.
	classStepBytes    = 16
	oddClassBytes     = 24
	maxEvenClassBytes = 256
	// pageBytes is the unit of allocations beyond the largest size class.
	pageBytes = 8 << 10
)

// sizeClasses are the larger size classes of Go 1.27, from internal/runtime/gc/sizeclasses.go. They are part of the log
// format, so they must not depend on the runtime that a node was built with.
var sizeClasses = [...]int{
	288, 320, 352, 384, 416, 448, 480, 512, 576, 640, 704, 768, 896, 1024, 1152, 1280, 1408, 1536, 1792, 2048, 2304,
	2688, 3072, 3200, 3456, 4096, 4864, 5376, 6144, 6528, 6784, 6912, 8192, 9472, 9728, 10240, 10880, 12288, 13568,
	14336, 16384, 18432, 19072, 20480, 21760, 24576, 27264, 28672, 32768,
}

// AllocSize returns the bytes that Go's allocator takes for a copy of s. A tiny string counts 16 bytes, because it
// can keep a shared block of that size in use.
func AllocSize(s string) int {
	if len(s) > classStepBytes && len(s) <= oddClassBytes {
		return oddClassBytes
	}
	if len(s) <= maxEvenClassBytes {
		return roundUp(len(s), classStepBytes)
	}
	if class, _ := slices.BinarySearch(sizeClasses[:], len(s)); class < len(sizeClasses) {
		return sizeClasses[class]
	}
	return roundUp(len(s), pageBytes)
}

func roundUp(n, unit int) int { return (n + unit - 1) / unit * unit }
