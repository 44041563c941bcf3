// Package httpd serves the connections of the S3 gateway, and keeps idle or stalled ones from excluding others.
//
// A connection is either waiting for a request, or busy with one. A waiting connection is closed after a timeout, or
// earlier if it has waited longest and the limit on connections is reached. A busy one is closed when no byte has moved
// for a while; the duration of a transfer has no limit.
package httpd
