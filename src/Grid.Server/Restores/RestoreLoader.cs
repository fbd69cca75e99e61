using System.Collections.Concurrent;
using Grid.Client;
using Grid.Client.Commands;
using Grid.Client.Routing;
using Grid.Formats.Collections;
using Grid.Formats.Following;
using Grid.Formats.Operations;
using Grid.Server.Backups;
using Grid.Server.Transfer;

namespace Grid.Server.Restores;

/// <summary>Writes a backup's entries to closed keyspaces, as the runner of the restore's link. Thread-safe.</summary>
internal sealed class RestoreLoader : IBackupHandler
{
    private const int MaxBytesInFlight = 16 << 20;
    private const int MaxFilledBytes = 8 << 10;

    /// <summary>A unique index probes every shard for each write of a batch.</summary>
    private const int MaxProbesPerBatch = 512;

    private readonly ConcurrentQueue<(Task Applied, int Bytes)> _inFlight = new();
    private readonly ShardLoader[] _shards;
    private readonly KeyspaceRouting _routing;
    private long _bytesInFlight;

    public RestoreLoader(FollowFence fence, KeyspaceRouting routing, int shards, ShardCall call, CancellationToken cancellation)
    {
        int batchBytes = Math.Clamp(MaxBytesInFlight / shards, 16 << 10, 128 << 10);
        _routing = routing;
        _shards = [.. Enumerable.Range(0, shards).Select(shard => new ShardLoader(shard, fence, batchBytes, call, cancellation)
        {
            OnQueued = OnQueued,
            OnRepeated = Retries.CountRepeated,
            OnRefused = (keyspace, error) => OnRefused?.Invoke(keyspace, error),
            MaxCheckedWrites = Math.Max(1, MaxProbesPerBatch / shards),
        })];
    }

    /// <summary>The keyspaces that have none of the keys that are written, and receive each only once.</summary>
    public required IReadOnlySet<string> Empty { get; init; }

    /// <summary>Whether the entries of the other keyspaces are kept instead of replaced.</summary>
    public bool KeepsExisting { get; init; }

    /// <summary>The keyspaces whose unique indexes check each entry against the present ones.</summary>
    public required IReadOnlySet<string> Checked { get; init; }

    /// <inheritdoc cref="ShardLoader.OnRefused"/>
    public Action<string, GridException>? OnRefused { get; init; }

    public ImportReport Retries { get; } = new();

    public void OnString(string keyspace, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expiryUnixMs)
    {
        ShardLoader shard = ShardOf(keyspace, key);
        bool isAbsent = Empty.Contains(keyspace);
        if (isAbsent && value.Length <= MaxFilledBytes)
            shard.Fill(keyspace, key, value, expiryUnixMs);
        else if (isAbsent || !KeepsExisting)
            Set(shard, keyspace, key, value, expiryUnixMs);
        else
            Add(shard, keyspace, MissingEntryTarget.Command(key, MissingEntryTarget.PieceOf(key, value, expiryUnixMs)));
    }

    public void OnPiece(string keyspace, in CollectionPiece piece)
    {
        ShardLoader shard = ShardOf(keyspace, piece.Key);
        if (piece.IsFirst && SystemKeyspaces.ClaimOn(keyspace, piece.Key) is { } claim)
            shard.Add(keyspace, CommandBuilder.Start("DEL"u8).Add(claim));
        Add(shard, keyspace, KeepsExisting
            ? MissingEntryTarget.Command(piece.Key, piece.ToArray())
            : CommandBuilder.Start("GRID.LOAD"u8).Add(piece.Key).Add(piece.ToArray()));
    }

    /// <summary>Waits while too many batches are in flight, and throws if one has failed.</summary>
    public async ValueTask DrainAsync()
    {
        while (Volatile.Read(ref _bytesInFlight) > MaxBytesInFlight && _inFlight.TryDequeue(out (Task Applied, int Bytes) oldest))
        {
            await oldest.Applied;
            Interlocked.Add(ref _bytesInFlight, -oldest.Bytes);
        }
    }

    /// <summary>Applies the remaining writes, and returns the shards' positions.</summary>
    public Task<byte[][]> FlushAsync() => Task.WhenAll(_shards.Select(static shard => shard.FlushAsync()));

    private void Set(ShardLoader shard, string keyspace, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expiryUnixMs)
    {
        int first = Math.Min(value.Length, EntryCounter.MaxWholeStringBytes);
        CommandBuilder set = CommandBuilder.Start("SET"u8).Add(key).Add(value[..first]);
        Add(shard, keyspace, expiryUnixMs == 0 ? set : set.Add("PXAT"u8).Add(expiryUnixMs));
        if (first < value.Length)
            shard.AddRemainder(keyspace, key, value[first..]);
    }

    private void Add(ShardLoader shard, string keyspace, CommandBuilder command)
    {
        if (Checked.Contains(keyspace))
            shard.AddChecked(keyspace, command);
        else
            shard.Add(keyspace, command);
    }

    private ShardLoader ShardOf(string keyspace, ReadOnlySpan<byte> key) => _shards[_routing.ShardOf(keyspace, key, _shards.Length)];

    private void OnQueued(Task applied, int bytes)
    {
        Interlocked.Add(ref _bytesInFlight, bytes);
        _inFlight.Enqueue((applied, bytes));
    }
}
