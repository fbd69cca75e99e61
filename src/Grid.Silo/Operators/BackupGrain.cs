using Grid.Client.Contracts;
using Grid.Client.Contracts.Operator;
using Grid.Formats.Operations;
using Grid.Node.Copies;
using Grid.Node.FullSync;
using Grid.Replication.Records;
using Grid.Security;
using Grid.Silo.Metadata;
using Grid.Silo.Shards;
using Grid.Silo.Snapshots;
using Microsoft.Extensions.Options;
using Orleans.Placement;

namespace Grid.Silo.Operators;

/// <summary>Runs one backup of a copy, on the copy's silo.</summary>
[SiloBoundPlacement, Immovable, GrainType("grid-backup")]
internal sealed class BackupGrain(
    CopyHost host, ShardRecordStore records, IOptions<GridOptions> options, SyncServices syncs, CallGate gate, TimeProvider time)
    : CopyReaderGrain, IBackupGrain, IIncomingGrainCallFilter, IAsyncDisposable
{
    private static readonly TimeSpan RecordTimeout = TimeSpan.FromSeconds(2);

    private CopyBackup? _backup;
    private Task<BranchHistory?>? _branches;

    /// <summary>Returns a unique key for a backup of <paramref name="shard"/> from <paramref name="silo"/>.</summary>
    public static string NewKey(int shard, string silo) => SiloBoundKey.ForReader("backup", shard, silo);

    /// <inheritdoc/>
    public Task Invoke(IIncomingGrainCallContext context) => gate.CheckAsync(context, ContractOf(context, typeof(IBackupGrain)));

    /// <inheritdoc/>
    public async Task<BackupStart> BeginAsync(BackupRequest request)
    {
        ArgumentNullException.ThrowIfNull(request);
        NoteUse();
        if (request.SupportedFormatLevel < FormatLevels.Required)
            throw new NotSupportedException("This grid tool is too old to back up the cluster's data. Upgrade it.");
        if (_backup is not null)
            throw new InvalidOperationException($"The backup of shard {Shard} has already started.");
        _backup = new CopyBackup(host, Shard, () => options.Value.SnapshotKeptBytesMax, syncs.Threads, syncs.RateLimiter, time);
        try
        {
            BackupStart start = await _backup.BeginAsync(request, await (_branches ??= ReadBranchesAsync()));
            if (start.Content == BackupContent.Unchanged)
                DeactivateOnIdle();
            return start;
        }
        catch
        {
            await EndAsync();
            throw;
        }
    }

    /// <inheritdoc/>
    public async ValueTask<BackupPiece> NextAsync()
    {
        NoteUse();
        if (_backup is null)
            throw new InvalidOperationException($"The backup of shard {Shard} has ended or was idle for {IdleTime.TotalSeconds} s. Start it again.");
        BackupPiece piece = await _backup.NextAsync();
        NoteUse();
        piece.Bytes?.HandOver();
        if (piece.Done)
            DeactivateOnIdle();
        return piece;
    }

    /// <inheritdoc/>
    public ValueTask DisposeAsync() => EndAsync();

    /// <inheritdoc/>
    protected override Task CheckAsync()
    {
        _backup?.Check();
        return _branches ??= ReadBranchesAsync();
    }

    /// <inheritdoc/>
    protected override async ValueTask EndAsync()
    {
        if (_backup is { } backup)
            await backup.DisposeAsync();
        _backup = null;
    }

    /// <summary>Returns null if the record store fails, which reports that itself. Backups must work during such an outage.</summary>
    private async Task<BranchHistory?> ReadBranchesAsync()
    {
        try
        {
            return (await records.ReadAsync(Shard).WaitAsync(RecordTimeout))?.Record.Branches;
        }
        catch (Exception failure) when (failure is not OutOfMemoryException)
        {
            return null;
        }
    }
}
