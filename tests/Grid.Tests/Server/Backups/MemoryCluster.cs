using System.Buffers;
using System.Text;
using Grid.Client.Contracts.Operator;
using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Core.Tests.Commands;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using Grid.Formats.Commands;
using Grid.Formats.Mutations;
using Grid.Formats.Snapshots;
using Grid.Node.Copies;
using Grid.Node.FullSync;
using Grid.Replication.Copies;
using Grid.Replication.Log;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Server.Backups;
using Grid.Server.Backups.Continuous;
using Grid.Silo;
using Grid.Silo.Snapshots;
using Grid.Storage;
using Grid.Tests.Server.Transfer;
using Grid.Tests.Silo;
using Microsoft.Extensions.Options;

namespace Grid.Tests.Server.Backups;

/// <summary>Writes a mutation and returns its length.</summary>
internal delegate int MutationMaker(Span<byte> log);

/// <summary>A few in-memory copies that the silo's backup code reads without Orleans.</summary>
internal sealed class MemoryCluster : IBackupSource, ILogSource, IShardRules, IDisposable
{
    private const int MutationBytesMax = 1 << 20;

    private readonly CopyHost _host = new(new FakeSilo().Address, new PagePool());
    private readonly BackgroundThreads _threads = new();
    private readonly SyncRateLimiter _rateLimiter = new(new GridSettings(Options.Create(new GridOptions())), TimeProvider.System);

    public MemoryCluster(int shards)
    {
        Shards = shards;
        for (int shard = 0; shard < shards; shard++)
            Renew(shard);
    }

    public int Shards { get; }

    public Grid.Silo.Cuts.ICutSource? Cut => null;

    /// <summary>The epoch of new mutations.</summary>
    public long Epoch { get; set; } = 1;

    /// <summary>The branches in every shard's record; null while the record store is unavailable.</summary>
    public BranchHistory? Branches { get; set; } = BranchHistory.Empty;

    public BackupMetadata Metadata { get; set; } = new([], null, []);

    /// <summary>Called when a shard is opened.</summary>
    public Action<int>? Opening { get; set; }

    /// <summary>Returns the entries of all shards as keyspace/key, value and expiry.</summary>
    public IEnumerable<string> Lines()
    {
        Contents contents = new();
        for (int shard = 0; shard < Shards; shard++)
        {
            _host.Find(shard)!.Use(copy =>
            {
                using ShardSnapshot all = copy.Store.BeginSnapshot(copy.Store.LastVersion).OmitStaging();
                while (all.Next(contents, 1000, int.MaxValue))
                {
                }

                return true;
            });
        }

        return contents.Lines;
    }

    /// <summary>Writes and commits a mutation, and returns its version.</summary>
    public ulong Write(int shard, MutationMaker make) => _host.Find(shard)!.Use(copy =>
    {
        byte[] log = ArrayPool<byte>.Shared.Rent(MutationBytesMax);
        int length = make(log);
        copy.Append(new LogSlice { Epoch = Epoch, FirstOffset = copy.Log.EndOffset + 1, Count = 1, Bytes = log.AsSpan(0, length) });
        ArrayPool<byte>.Shared.Return(log);
        copy.ApplyUpTo(copy.Log.EndOffset);
        return copy.Position.Version;
    });

    /// <summary>Runs a command in keyspace 'all', and commits its changes as a compound mutation.</summary>
    public void Run(int shard, string[] command)
    {
        PooledBuffer changes = PooledBuffer.Rent(64);
        _host.Find(shard)!.Use(copy =>
        {
            Transaction transaction = new(copy.Store, this);
            transaction.Begin(clockMs: 1_800_000_000_000, wallAheadMs: 0, isReadOnly: false);
            RespWriter reply = new(PooledBuffer.Rent(64), isResp3: true);
            new CommandContext(transaction).Run(new CommandCall(CommandHost.Default, "all", 0), CommandRig.Encode(command), reply, seed: 0);
            transaction.WriteChanges(changes, name => copy.Store.Find(name)!.Id);
            transaction.End();
            reply.Buffer.Release();
            return true;
        });
        if (changes.Length > 0)
            Write(shard, log => Mutation.WriteCompound(log, keyspace: 0, routingHash: 0, changes.Span, origin: default, result: 0, reply: []));
        changes.Release();
    }

    public void Set(int shard, string key, string value, long expiryUnixMs = 0) =>
        Write(shard, log => Mutation.WriteSet(log, 0, Encoding.Latin1.GetBytes(key), Encoding.Latin1.GetBytes(value), expiryUnixMs));

    /// <summary>Trims the old part of the copy's log.</summary>
    public void DropLog(int shard) => _host.Find(shard)!.Use(copy =>
    {
        copy.Log.DropBefore(long.MaxValue, 0);
        return true;
    });

    /// <summary>Trims the copy's log as its primary does if the shard has no replicas.</summary>
    public void TrimLog(int shard) => _host.Find(shard)!.Use(copy =>
    {
        new LogRetention(copy.Log, []) { Options = new PrimaryOptions() }.Trim(copy.Applied);
        return true;
    });

    /// <summary>Recreates the shard with a new lineage and an empty keyspace 'all'.</summary>
    public void Renew(int shard)
    {
        if (_host.Find(shard) is { } old)
            _host.Drop(old);
        _host.GetOrCreate(shard).Use(copy =>
        {
            copy.State = CopyState.Complete;
            copy.Lineage = Guid.NewGuid();
            return true;
        });
        Write(shard, static log => Mutation.WriteBarrier(log));
        Write(shard, static log => Mutation.WriteCreateKeyspace(log, 0, "all"));
    }

    public Task<IBackupGrain> OpenAsync(int shard, bool again, CancellationToken cancellation)
    {
        Opening?.Invoke(shard);
        CopyBackup backup = new(_host, shard, static () => long.MaxValue, _threads, _rateLimiter, TimeProvider.System);
        return Task.FromResult<IBackupGrain>(new Reading(backup, Branches));
    }

    /// <summary>Reads one shard's log as its primary does for a continuous backup.</summary>
    public BackupLogReply ReadLog(int shard, BackupCursor?[] cursors, int maxBytes = 1 << 20, BackupCursor[]? cut = null)
    {
        using LogTail tail = new(SnapshotCodec.Lz4) { MaxBytes = maxBytes };
        BackupLogReply reply = tail.Read([HeadOf(shard).LimitTo(cut, cursors)], cursors);
        reply.Files?.HandOver();
        return reply;
    }

    public HostedCopy CopyOf(int shard) => _host.Find(shard)!;

    public LogHead HeadOf(int shard)
    {
        HostedCopy hosted = CopyOf(shard);
        return hosted.Use(copy =>
        {
            LogPosition at = copy.IssuePosition(copy.Applied);
            return new LogHead(hosted, copy, new BackupCursor(copy.Lineage.GetHashCode(), at.Epoch, at.Offset));
        });
    }

    public Task<BackupCursor[]?> FindCutAsync(CancellationToken cancellation) =>
        Task.FromResult<BackupCursor[]?>([.. Enumerable.Range(0, Shards).Select(shard => HeadOf(shard).Committed)]);

    public Task<IReadOnlyList<BackupLogReply>> ReadLogsAsync(
        BackupCursor?[] cursors, BackupCursor[]? cut, CancellationToken cancellation) =>
        Task.FromResult<IReadOnlyList<BackupLogReply>>(
            [.. Enumerable.Range(0, Shards).Select(shard => ReadLog(shard, cursors, cut: cut))]);

    public Task<BackupMetadata> ReadMetadataAsync(CancellationToken cancellation) => Task.FromResult(Metadata);

    public Task<(IBackupSource Source, Func<Task> ConfirmAsync)> BeginBackupAsync(CancellationToken cancellation) =>
        Task.FromResult<(IBackupSource, Func<Task>)>((this, static () => Task.CompletedTask));

    public void Dispose()
    {
        _host.Dispose();
        _threads.Dispose();
    }

    bool IShardRules.Owns(string keyspace, ReadOnlySpan<byte> key) => true;

    bool IShardRules.CanLogReferences => true;

    long IShardRules.DefaultTimeToLiveMs(string keyspace) => 0;

    private sealed class Reading(CopyBackup backup, BranchHistory? branches) : IBackupGrain, ICopyReaderGrain
    {
        public Task KeepAliveAsync() => Task.CompletedTask;

        public async Task AbandonAsync() => await backup.DisposeAsync();

        public async Task<BackupStart> BeginAsync(BackupRequest request)
        {
            BackupStart start = await backup.BeginAsync(request, branches);
            if (start.Content == BackupContent.Unchanged)
                await backup.DisposeAsync();
            return start;
        }

        public async ValueTask<BackupPiece> NextAsync()
        {
            BackupPiece piece = await backup.NextAsync();
            piece.Bytes?.HandOver();
            if (piece.Done)
                await backup.DisposeAsync();
            return piece;
        }
    }

    private sealed class Contents : ISnapshotSink
    {
        private readonly CollectionLines _collections = new();
        private string _keyspace = "";

        public SortedSet<string> Lines { get; } = new(StringComparer.Ordinal);

        public void OnKeyspace(int id, string name) => _keyspace = name;

        public void OnCollection(in CollectionPiece piece)
        {
            if (_collections.Add(piece) is { } summary)
                Lines.Add($"{_keyspace}/{Encoding.Latin1.GetString(piece.Key)}={summary}");
        }

        public void OnEntry(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expiryUnixMs, ulong version) =>
            Lines.Add($"{_keyspace}/{Encoding.Latin1.GetString(key)}={Encoding.Latin1.GetString(value)}{(expiryUnixMs > 0 ? $" until {expiryUnixMs}" : "")}");
    }
}
