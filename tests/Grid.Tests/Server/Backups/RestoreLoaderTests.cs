using System.Text;
using Grid.Client;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Buffers;
using Grid.Formats.Following;
using Grid.Formats.Operations;
using Grid.Server.Restores;
using Grid.Tests.Following.Simulated;
using Xunit;

namespace Grid.Tests.Server.Backups;

/// <summary>Runs the batches of a restore on a real primary, with lost calls, failovers and restarts.</summary>
public sealed class RestoreLoaderTests : IDisposable
{
    private const string Keyspace = FollowerShards.Keyspace;

    private static readonly FollowFence Fence = new($"{RestoreLinkName.Prefix}1", FollowerShards.Token, Run: 1);

    private readonly FollowerShards _shards = new();

    public RestoreLoaderTests()
    {
        _shards.Learn(0, new FollowedKeyspace(Fence.Link, Fence.Token, IsComplete: false));
        Send(static buffer => FollowBatch.WriteFence(buffer, Fence, shard: 0, resetsPositions: true));
        Send(static buffer => new FollowBatch().Advance(0, [], RestorePosition.After(0)).Write(buffer, Fence));
        _shards.Persist(0);
    }

    public void Dispose() => _shards.Dispose();

    [Fact]
    public void Reads_and_writes_of_clients_are_rejected() => Assert.All(
        [Op.Get("0a"), Op.Set("0a"), Op.Clear()],
        operation => Assert.StartsWith("LOADING Keyspace 'ks' is being restored", _shards.Execute(0, operation).Done.Results[0].Value));

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_batch_with_an_unknown_outcome_is_applied_once(bool wasApplied)
    {
        int calls = 0;
        byte[] position = await LoadAsync(command =>
        {
            if (++calls != 2)
                return Execute(command);
            if (wasApplied)
                Execute(command);
            _shards.FailOver(0);
            throw new GridIndeterminateException("The reply was lost.");
        });
        Assert.Equal(RestorePosition.After(3), position);
        Assert.Equal(("a", "b", "c"), (_shards.StoredAt("0a"), _shards.StoredAt("0b"), _shards.StoredAt("0c")));
    }

    [Fact]
    public async Task A_shard_that_loses_a_batch_stops_the_restore()
    {
        GridException failure = await Assert.ThrowsAnyAsync<GridException>(() => LoadAsync(command =>
        {
            _shards.RestartFromDisk(0, kept: 0);
            return Execute(command);
        }));
        Assert.Contains("not at the expected position", failure.Message);
    }

    [Fact]
    public async Task A_later_run_stops_the_restore()
    {
        Send(static buffer => FollowBatch.WriteFence(buffer, Fence with { Run = 2 }, shard: 0, resetsPositions: false));
        await Assert.ThrowsAnyAsync<GridException>(() => LoadAsync(Execute));
        Assert.Null(_shards.StoredAt("0a"));
    }

    private static Task<byte[]> LoadAsync(Func<byte[], byte[]> call)
    {
        ShardLoader loader = new(0, Fence, batchBytes: 1, (_, command) => Task.FromResult(call(command.ToArray())), CancellationToken.None)
        {
            OnQueued = static (_, _) => { },
            OnRepeated = static () => { },
        };
        foreach (byte letter in "abc"u8)
            loader.Fill(Keyspace, [(byte)'0', letter], [letter], expiryUnixMs: 0);
        return loader.FlushAsync();
    }

    private byte[] Execute(byte[] command) => Encoding.UTF8.GetBytes(_shards.Execute(0, command).Done.Results[0].Value!);

    private void Send(Action<PooledBuffer> write)
    {
        PooledBuffer buffer = PooledBuffer.Rent(256);
        write(buffer);
        Assert.NotEqual((byte)'-', Execute(buffer.Span.ToArray())[0]);
        buffer.Release();
    }
}
