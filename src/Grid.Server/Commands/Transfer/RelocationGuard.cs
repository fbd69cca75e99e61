using Grid.Client.Contracts;
using Grid.Client.Contracts.Operator;
using Grid.Formats.Operations;
using Grid.Server.Clusters;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Server.Commands.Transfer;

/// <summary>Fails a backup or an export without a consistent cut if entries may have moved between shards while it read them.</summary>
/// <param name="readState">Returns the number of conversions that have begun, and the keyspace whose entries are moving, if any.</param>
internal sealed class RelocationGuard(Func<Task<(long Conversions, string? Keyspace)>> readState)
{
    private long _conversions;

    /// <summary>Returns the guard for a cluster, or null if its format level has no prefix rules.</summary>
    public static RelocationGuard? For(ClusterConnection cluster, ClusterStatus status, CancellationToken cancellation)
    {
        return status.FormatLevel < FormatLevels.Fourth ? null : new RelocationGuard(ReadAsync);

        async Task<(long, string?)> ReadAsync()
        {
            IGridManagementGrain management = cluster.Services.GetRequiredService<IGrainFactory>().GetGrain<IGridManagementGrain>(0);
            ClusterInfo info = await management.GetClusterInfo().AsTask().WaitAsync(cancellation);
            IReadOnlyList<ShardMark> marks = info.Conversions == 0 ? [] : await cluster.Operator.GetMarksAsync().WaitAsync(cancellation);
            return (info.Conversions, marks.Select(static mark => mark.MovingKeyspace).FirstOrDefault(static name => name is not null));
        }
    }

    /// <summary>Call it before the first shard is captured.</summary>
    /// <exception cref="CommandException">Entries are moving.</exception>
    public async Task BeginAsync()
    {
        (_conversions, string? keyspace) = await readState();
        if (keyspace is not null)
            throw Incomplete($"the entries of keyspace '{keyspace}' are moving to other shards");
    }

    /// <summary>Call it after the last shard is captured, and before the result replaces anything.</summary>
    /// <exception cref="CommandException">Entries may have moved since <see cref="BeginAsync"/>.</exception>
    public async Task ConfirmAsync()
    {
        (long conversions, string? keyspace) = await readState();
        if (conversions != _conversions || keyspace is not null)
            throw Incomplete("entries began to move to other shards while the data was read");
    }

    private static CommandException Incomplete(string reason) =>
        new(ExitCode.Failed, $"{reason}, so some could be missed. Try again when 'grid keyspace route' has finished.");
}
