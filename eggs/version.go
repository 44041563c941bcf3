package eggs

// release is the number of this release. It ends in "-dev" until the release is made. tools/version.sh reads this line,
// and TestReleaseNumber keeps the changelog, the upgrade guide and the Helm chart in step with it.
const release = "0.11-dev"

// BuildVersion is the version of EggsFS in this binary: the release number, to which make appends "+" and the commit.
var BuildVersion = release
