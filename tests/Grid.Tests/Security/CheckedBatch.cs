using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Security.Users;
using Xunit;

namespace Grid.Tests.Security;

/// <summary>Checks the permissions of a batch in both forms in which a silo receives it.</summary>
internal static class CheckedBatch
{
    /// <summary>Marks <paramref name="batch"/>, and asserts that borrowed bytes get the same marks in a copy.</summary>
    public static RefusedOperation? Refuse(KnownUser user, PooledBuffer batch, out bool needsAudit)
    {
        BatchBytes borrowed = BatchBytes.Borrow(batch.Span.ToArray());
        BatchBytes owned = batch;
        RefusedOperation? refused = BatchPermissions.Refuse(user, ref owned, out needsAudit);

        Assert.Equal(refused, BatchPermissions.Refuse(user, ref borrowed, out _));
        Assert.True(batch.Span.SequenceEqual(borrowed.Span));
        borrowed.ReleaseReceived();
        return refused;
    }
}
