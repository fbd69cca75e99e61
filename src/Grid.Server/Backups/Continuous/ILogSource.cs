using Grid.Client.Contracts.Operator;

namespace Grid.Server.Backups.Continuous;

/// <summary>The cluster, as a continuous backup sees it. Different methods can run concurrently.</summary>
internal interface ILogSource
{
    /// <summary>The number of shards, as of the last read.</summary>
    int Shards { get; }

    /// <summary>Returns the positions that all shards had committed at one instant during the call, or null if that fails.</summary>
    Task<BackupCursor[]?> FindCutAsync(CancellationToken cancellation);

    /// <summary>Reads all silos that have primaries, and returns the replies that arrived. The caller releases their buffers.</summary>
    Task<IReadOnlyList<BackupLogReply>> ReadLogsAsync(BackupCursor?[] cursors, BackupCursor[]? cut, CancellationToken cancellation);

    Task<BackupMetadata> ReadMetadataAsync(CancellationToken cancellation);

    /// <summary>Prepares a backup of all shards. Returns its source and its <see cref="BackupSettings.ConfirmAsync"/>.</summary>
    Task<(IBackupSource Source, Func<Task> ConfirmAsync)> BeginBackupAsync(CancellationToken cancellation);
}
