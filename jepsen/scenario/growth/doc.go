// Package growth tests clusters that grow and shrink, and the costs of many files, versions and clients. The long
// tests have the build tag grow: see `make long SUITE=list` and `make bench SUITE=list`.
package growth
