using Grid.Client.Contracts;
using Grid.Formats.Operations;
using Grid.Silo.Keyspaces;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Features;

/// <summary>Notifies this silo's providers of restores. It follows the stored links, so it needs no call from the tool.</summary>
internal sealed partial class RestoreNotifier(IServiceProvider silo, ClusterKeyspaces keyspaces, ILogger<RestoreNotifier> logger)
    : LinkLoop(keyspaces, logger)
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(500);

    protected override Task RunLinksAsync(CancellationToken stopping) => Task.WhenAll(silo.GetServices<GrainKeyspace>()
        .Where(static keyspace => keyspace.SetRestoringAsync is not null)
        .Select(keyspace => FollowAsync(keyspace, stopping)));

    private async Task FollowAsync(GrainKeyspace keyspace, CancellationToken stopping)
    {
        bool? reported = false;
        while (true)
        {
            Task next = Keyspaces.NextLoad;
            bool isRestoring = Keyspaces.State.LinkOf(keyspace.Name) is { } link && RestoreLinkName.Matches(link.Name);
            try
            {
                if (isRestoring != reported)
                    await keyspace.SetRestoringAsync!(isRestoring).WaitAsync(stopping);
                reported = isRestoring;
            }
            catch (Exception failure) when (!stopping.IsCancellationRequested)
            {
                // Another silo may not know yet that the restore has ended.
                LogRetrying(Logger, keyspace.Name, failure.Message);
                reported = null;
                next = Task.Delay(RetryDelay, stopping);
            }

            await next.WaitAsync(stopping);
        }
    }

    [LoggerMessage(EventId = 4810, Level = LogLevel.Information,
        Message = "Failed to reload keyspace {Keyspace} for a restore; retrying: {Reason}")]
    private static partial void LogRetrying(ILogger logger, string keyspace, string reason);
}
