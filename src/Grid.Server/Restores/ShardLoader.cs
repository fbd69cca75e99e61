using Grid.Client;
using Grid.Client.Commands;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;
using Grid.Formats.Following;
using Grid.Formats.Mutations;
using Grid.Server.Transfer;

namespace Grid.Server.Restores;

/// <summary>Sends a command to a shard, and returns its reply, which can be an error.</summary>
internal delegate Task<byte[]> ShardCall(int shard, ReadOnlySpan<byte> command);

/// <summary>Collects a restore's writes to one shard in batches, and applies each batch exactly once. Thread-safe.</summary>
internal sealed class ShardLoader(int shard, FollowFence fence, int batchBytes, ShardCall call, CancellationToken cancellation)
{
    private const int MaxCommands = 500;

    private readonly Lock _lock = new();
    private readonly List<CheckedWrite> _checked = [];
    private int _checkedBytes;
    private FollowBatch _batch = new();
    private (string Keyspace, PooledBuffer Changes)? _strings;
    private Task _last = Task.CompletedTask;

    /// <summary>The number of applied batches. Only the task that applies the next one uses it.</summary>
    private long _applied;

    /// <summary>Receives each batch that has been queued, with its size.</summary>
    public required Action<Task, int> OnQueued { get; init; }

    public required Action OnRepeated { get; init; }

    /// <summary>Receives the keyspace and the error of each write that a unique index has refused.</summary>
    public Action<string, GridException>? OnRefused { get; init; }

    /// <summary>The number of writes in a batch that unique indexes check.</summary>
    public int MaxCheckedWrites { get; init; } = 1;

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

    /// <summary>Adds the second part of a string. Its batch fails if the first part has been evicted.</summary>
    public void AddRemainder(string keyspace, ReadOnlySpan<byte> key, ReadOnlySpan<byte> remainder)
    {
        lock (_lock)
        {
            // Renaming a key to itself only checks that it exists.
            Append(keyspace, CommandBuilder.Start("RENAME"u8).Add(key).Add(key));
            Append(keyspace, CommandBuilder.Start("APPEND"u8).Add(key).Add(remainder));
            SealIfFull();
        }
    }

    /// <summary>Like <see cref="Add"/>, but the command is skipped if a unique index refuses it.</summary>
    public void AddChecked(string keyspace, CommandBuilder command)
    {
        lock (_lock)
        {
            using (command)
                _checked.Add(new CheckedWrite(keyspace, command.Written.ToArray()));
            _checkedBytes += _checked[^1].Command.Length;
            if (_checkedBytes >= batchBytes || _checked.Count >= MaxCheckedWrites)
                SealChecked();
        }
    }

    /// <summary>Applies the remaining writes, and returns the shard's position after them.</summary>
    public async Task<byte[]> FlushAsync()
    {
        lock (_lock)
        {
            if (Bytes > 0)
                Seal();
            if (_checked.Count > 0)
                SealChecked();
        }

        await _last;
        return RestorePosition.After(_applied);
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
        FollowBatch batch = _batch;
        Enqueue(() => ApplyAsync(batch), batch.Bytes);
        _batch = new FollowBatch();
    }

    private void SealChecked()
    {
        CheckedWrite[] writes = [.. _checked];
        Enqueue(() => ApplyCheckedAsync(writes), _checkedBytes);
        _checked.Clear();
        _checkedBytes = 0;
    }

    private void Enqueue(Func<Task> apply, int bytes)
    {
        _last = ApplyAfterAsync(_last);
        OnQueued(_last, bytes);

        async Task ApplyAfterAsync(Task previous)
        {
            await previous;
            await apply();
        }
    }

    /// <summary>A refused batch changes nothing, so it is split until the refused writes are alone.</summary>
    private async Task ApplyCheckedAsync(CheckedWrite[] writes)
    {
        FollowBatch batch = new();
        using (CommandBuilder merge = CommandBuilder.Start("GRID.MERGE"u8))
            batch.Add(writes[0].Keyspace, merge.Written);
        Array.ForEach(writes, write => batch.Add(write.Keyspace, write.Command));
        try
        {
            await ApplyAsync(batch, writes[0].Keyspace);
        }
        catch (GridException refused) when (IsRefusal(refused) && writes.Length > 1)
        {
            await ApplyCheckedAsync(writes[..(writes.Length / 2)]);
            await ApplyCheckedAsync(writes[(writes.Length / 2)..]);
        }
        catch (GridException refused) when (IsRefusal(refused))
        {
            OnRefused?.Invoke(writes[0].Keyspace, refused);
        }

        // The errors for a value that the index cannot read or hold have no code of their own.
        static bool IsRefusal(GridException failure) => failure is GridDuplicateException
            || failure.Message.Contains("' cannot read key '", StringComparison.Ordinal)
            || failure.Message.Contains("a value of the unique index '", StringComparison.Ordinal);
    }

    private async Task ApplyAsync(FollowBatch batch, string? keyspace = null)
    {
        batch.Advance(shard, RestorePosition.After(_applied), RestorePosition.After(_applied + 1));
        await RestoreRetry.RunAsync(
            async isRepeated =>
                isRepeated && await IsAppliedAsync(batch) ? [] : await SendAsync(buffer => batch.Write(buffer, fence), keyspace),
            cancellation);
        _applied++;
    }

    private async Task<bool> IsAppliedAsync(FollowBatch batch)
    {
        OnRepeated();
        byte[] reply = await SendAsync(buffer => FollowBatch.WriteFence(buffer, fence, shard, resetsPositions: false));
        return FollowRecord.Read(new RespReader(reply).Read().Text).PositionOf(batch.Stream).SequenceEqual(batch.Positions[0].Next);
    }

    /// <summary>Sends a command, and throws its error, which names the keyspace if one is given.</summary>
    private async Task<byte[]> SendAsync(Action<PooledBuffer> write, string? keyspace = null)
    {
        PooledBuffer buffer = PooledBuffer.Rent(2 * batchBytes);
        try
        {
            write(buffer);
            byte[] reply = await call(shard, buffer.Span);
            return CommandErrors.Of(reply, keyspace ?? NumberedShards.RoutingKeyspace) is { } error ? throw error : reply;
        }
        finally
        {
            buffer.Release();
        }
    }

    private readonly record struct CheckedWrite(string Keyspace, byte[] Command);
}
