using System.Net;
using Grid.Server.Backups.Stores;
using Xunit;

namespace Grid.Tests.Server.Backups;

public sealed class StoreErrorTests
{
    [Theory]
    [InlineData(0, null, false)]
    [InlineData(200, "InternalError", false)]
    [InlineData(400, "RequestTimeout", false)]
    [InlineData(400, "IncompleteBody", false)]
    [InlineData(400, "BadDigest", false)]
    [InlineData(400, "ExpiredToken", false)]
    [InlineData(403, "RequestTimeTooSkewed", false)]
    [InlineData(409, "OperationAborted", false)]
    [InlineData(409, null, false)]
    [InlineData(503, "ServerBusy", false)]
    [InlineData(301, "PermanentRedirect", true)]
    [InlineData(400, "InvalidRequest", true)]
    [InlineData(403, "AccessDenied", true)]
    [InlineData(404, "NoSuchBucket", true)]
    [InlineData(409, "BlobImmutableDueToPolicy", true)]
    [InlineData(501, "NotImplemented", true)]
    public void Only_an_error_that_would_recur_is_a_refusal(int status, string? code, bool isRefusal) =>
        Assert.Equal(isRefusal, new StoreError((HttpStatusCode)status, code).IsRefusal);
}
