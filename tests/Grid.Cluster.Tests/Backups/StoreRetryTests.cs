using System.Net;
using Grid.Server.Backups.Stores;
using Xunit;

namespace Grid.Cluster.Tests.Backups;

public sealed class StoreRetryTests
{
    [Theory]
    [InlineData(HttpStatusCode.BadRequest, "RequestTimeout", 4)]
    [InlineData(HttpStatusCode.Conflict, "ConditionalRequestConflict", 1)]
    public async Task An_upload_outlasts_the_retries_of_the_SDK(HttpStatusCode status, string code, int times)
    {
        await using FlakyS3 bucket = new();
        await bucket.StartAsync();
        using IBackupStore store = bucket.Open("s3://backups/grid");
        for (int error = 0; error < times; error++)
            bucket.UploadErrors.Enqueue(new StoreError(status, code));

        Assert.True(await store.TryCreateAsync("file", [1], TestContext.Current.CancellationToken));
        Assert.Empty(bucket.UploadErrors);
    }
}
