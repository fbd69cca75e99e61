using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Tests batches from clients that use the shard layout of another cluster.</summary>
public sealed class PrimaryForeignKeyTests
{
    private readonly PrimaryRig _rig = new(new() { Replicas = 0 });

    public PrimaryForeignKeyTests() => _rig.Core.ServeOnlyOwnKeys(2, static (key, count) => key[0] % count);

    [Theory]
    [InlineData(2, BatchStatus.Ok)]
    [InlineData(3, BatchStatus.ShardCountChanged)]
    public void A_batch_that_states_its_shard_count_is_checked_against_it(int shardCount, BatchStatus expected)
    {
        Answer answer = _rig.Execute(Build("b", shardCount)).Done;
        Assert.Equal((expected, expected == BatchStatus.Ok ? 0 : 2), (answer.Status, answer.Argument));
        Assert.Equal(expected == BatchStatus.Ok ? 1 : 0, _rig.Copy.Store.Entries);
    }

    [Theory]
    [InlineData("b", BatchStatus.Ok)]
    [InlineData("a", BatchStatus.Malformed)]
    public void A_batch_without_a_shard_count_is_checked_by_its_keys(string key, BatchStatus expected)
    {
        Assert.Equal(expected, _rig.Execute(Build(key, 0)).Done.Status);
        Assert.Equal(expected == BatchStatus.Ok ? 1 : 0, _rig.Copy.Store.Entries);
    }

    /// <summary>A reader that does not know the marker treats it as a keyspace name, which the real name after it overrides.</summary>
    [Fact]
    public void Older_readers_skip_the_shard_count()
    {
        PooledBuffer request = Build("b", 258);
        Assert.Equal(258, RequestHeader.Read(request.Span, out int count).ShardCount);
        OperationReader reader = new(request.Span, count);
        Assert.True(reader.TryRead(out Operation operation));
        Assert.Equal("ks"u8, operation.Keyspace);
        Assert.Equal("b"u8, operation.Key);
        Assert.False(reader.TryRead(out _));
        Assert.Equal([0x7F, 5, 0, 2, 1, 0, 0, 0x7F, 2, (byte)'k', (byte)'s'], request.Span.Slice(RequestHeader.Length, 11).ToArray());
        request.Release();
    }

    private static PooledBuffer Build(string key, int shardCount)
    {
        PooledBuffer request = PooledBuffer.Rent(128);
        new RequestHeader(0, 7, 1, 1, 1, 1000, WriteDurability.Replicated, false) { ShardCount = shardCount }.Write(request);
        OperationWriter writer = new(request);
        writer.Write("ks", new Operation { Kind = OperationKind.Set, Key = System.Text.Encoding.UTF8.GetBytes(key), Number = 1 });
        RequestHeader.PatchSession(request, 1, repeats: false);
        RequestHeader.PatchCount(request, writer.Count);
        return request;
    }
}
