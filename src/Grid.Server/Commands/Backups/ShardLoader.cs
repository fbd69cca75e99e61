using Grid.Client.Commands;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;
using Grid.Formats.Following;
using Grid.Formats.Mutations;

namespace Grid.Server.Commands.Backups;

/// <summary>Sends a command to a shard, and returns its reply, which can be an error.</summary>
internal delegate Task<byte[]> ShardCall(int shard, ReadOnlySpan<byte> command);

/// <summary>Collects a restore's writes to one shard in batches, and applies each batch exactly once. Thread-safe.</summary>
internal sealed class ShardLoader(int shard, FollowFence fence, int batchBytes, ShardCall call, CancellationToken cancellation)
{
    private const int MaxCommands = 500;

    private readonly Lock _lock = new();
    private FollowBatch _batch = new();
    private (string Keyspace, PooledBuffer Changes)? _strings;
    private Task _last = Task.CompletedTask;
    private long _sealed;

    /// <summary>Receives each batch that has been queued, with its size.</summary>
    public required Action<Task, int> OnQueued { get; init; }

    public required Action OnRepeated { get; init; }

    private int Bytes => _batch.Bytes + (_strings?.Changes.Length ?? 0);

    /// <summary>Adds a small string whose key is known to be absent.</summary>
    public void Fill(string keyspace, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expiryUnixMs)
    {
        lock (_lock)
        {
            if (_strings?.Keyspace != keyspace)
                EndStrings();
            _strings ??= (keyspace, PooledBuffer.Rent(batchBytes));
            new KeyChange { Kind = KeyChangeKind.Set, Key = key, ExpiryUnixMs = expiryUnixMs, Body = value }.Write(_strings.Value.Changes);
            SealIfFull();
        }
    }

    /// <summary>Adds a command, and disposes of it.</summary>
    public void Add(string keyspace, CommandBuilder command)
    {
        lock (_lock)
        {
            Append(keyspace, command);
            SealIfFull();
        }
    }

    /// <summary>Applies the remaining writes, and returns the shard's position after them.</summary>
    public async Task<byte[]> FlushAsync()
    {
        lock (_lock)
        {
            if (Bytes > 0)
                Seal();
        }

        await _last;
        return RestorePosition.After(_sealed);
    }

    private void Append(string keyspace, CommandBuilder command)
    {
        using (command)
            _batch.Add(keyspace, command.Written);
    }

    private void EndStrings()
    {
        if (_strings is not var (keyspace, changes))
            return;
        Append(keyspace, CommandBuilder.Start("GRID.FILL"u8).Add(changes.Span));
        changes.Release();
        _strings = null;
    }

    private void SealIfFull()
    {
        if (Bytes >= batchBytes || _batch.Count >= MaxCommands)
            Seal();
    }

    private void Seal()
    {
        EndStrings();
        _batch.Advance(shard, RestorePosition.After(_sealed), RestorePosition.After(_sealed + 1));
        _sealed++;
        _last = ApplyAsync(_batch, _last);
        OnQueued(_last, _batch.Bytes);
        _batch = new FollowBatch();
    }

    private async Task ApplyAsync(FollowBatch batch, Task previous)
    {
        await previous;
        await RestoreRetry.RunAsync(
            async isRepeated => isRepeated && await IsAppliedAsync(batch) ? [] : await SendAsync(buffer => batch.Write(buffer, fence)),
            cancellation);
    }

    private async Task<bool> IsAppliedAsync(FollowBatch batch)
    {
        OnRepeated();
        byte[] reply = await SendAsync(buffer => FollowBatch.WriteFence(buffer, fence, shard, resetsPositions: false));
        return FollowRecord.Read(new RespReader(reply).Read().Text).PositionOf(batch.Stream).SequenceEqual(batch.Positions[0].Next);
    }

    private async Task<byte[]> SendAsync(Action<PooledBuffer> write)
    {
        PooledBuffer buffer = PooledBuffer.Rent(2 * batchBytes);
        try
        {
            write(buffer);
            byte[] reply = await call(shard, buffer.Span);
            return CommandErrors.Of(reply, NumberedShards.RoutingKeyspace) is { } error ? throw error : reply;
        }
        finally
        {
            buffer.Release();
        }
    }
}
