using Grid.Formats;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Silo.Membership;

/// <summary>
/// A membership table that repeats a starting silo's own write within milliseconds if another silo's write came first. Orleans would wait
/// for 2 to 4 s, so silos that start together would join too far apart to share a snapshot.
/// </summary>
/// <remarks>
/// After a successful write, Orleans publishes the table that it had read, with its own row and the next version. That version belongs to
/// the other silo's write. A repeated write therefore succeeds only after the silo has loaded a later version, which makes Orleans discard
/// that table like any delayed read. Thread-safe if the inner table is.
/// </remarks>
/// <param name="table">The inner table.</param>
/// <param name="local">This silo.</param>
/// <param name="refresh">Completes when this silo's membership has at least the given version.</param>
/// <param name="time">The clock.</param>
internal sealed class JoinRetryTable(
    IMembershipTable table, SiloAddress local, Func<MembershipVersion, CancellationToken, Task> refresh, TimeProvider time) : DelegatingTable
{
    /// <summary>After this many conflicts, Orleans' own backoff applies.</summary>
    public const int MaxRetries = 5;

    private static readonly Backoff Backoff = Backoff.FromMilliseconds(10, 200);
    private static readonly TimeSpan MaxRefreshTime = TimeSpan.FromSeconds(2);

    protected override IMembershipTable Inner => table;

    /// <summary>Wraps the currently registered membership table, if there is one.</summary>
    public static void AddTo(IServiceCollection services)
    {
        if (MembershipTables.Take(services) is not { } table)
            return;

        // The membership service depends on the table, so it is resolved on use.
        services.AddSingleton<IMembershipTable>(provider => new JoinRetryTable(
            table(provider),
            provider.GetRequiredService<ILocalSiloDetails>().SiloAddress,
            (version, cancellation) => provider.GetRequiredService<IClusterMembershipService>().Refresh(version, cancellation).AsTask(),
            provider.GetRequiredService<TimeProvider>()));
    }

    public override async Task<bool> InsertRowAsync(MembershipEntry entry, TableVersion tableVersion, CancellationToken cancellationToken) =>
        await table.InsertRowAsync(entry, tableVersion, cancellationToken).ConfigureAwait(false)
        || (entry.Status == SiloStatus.Joining && await RetryAsync(entry, cancellationToken).ConfigureAwait(false));

    public override async Task<bool> UpdateRowAsync(
        MembershipEntry entry, string etag, TableVersion tableVersion, CancellationToken cancellationToken) =>
        await table.UpdateRowAsync(entry, etag, tableVersion, cancellationToken).ConfigureAwait(false)
        || (entry.Status == SiloStatus.Active && await RetryAsync(entry, cancellationToken).ConfigureAwait(false));

    /// <summary>Returns whether this silo's row is unchanged: no other silo has voted against it or declared it dead.</summary>
    private static bool IsUntouched(MembershipEntry? row, SiloStatus next) =>
        next == SiloStatus.Joining ? row is null : row is { Status: SiloStatus.Joining, SuspectTimes: null or [] };

    private async Task<bool> RetryAsync(MembershipEntry entry, CancellationToken cancellation)
    {
        if (!entry.SiloAddress.Equals(local))
            return false;
        for (int retry = 1; retry <= MaxRetries; retry++)
        {
            await Task.Delay(Backoff.GetDelay(retry, Random.Shared.NextDouble()), time, cancellation).ConfigureAwait(false);
            MembershipTableData read = await table.ReadAllAsync(cancellation).ConfigureAwait(false);
            Tuple<MembershipEntry, string>? own = read.TryGet(local);
            if (!IsUntouched(own?.Item1, entry.Status))
                return false;
            TableVersion next = read.Version.Next();
            Task<bool> write = own is null
                ? table.InsertRowAsync(entry, next, cancellation)
                : table.UpdateRowAsync(entry, own.Item2, next, cancellation);
            if (await write.ConfigureAwait(false))
                return await TryLoadAsync(new MembershipVersion(next.Version), cancellation).ConfigureAwait(false);
        }

        return false;
    }

    /// <summary>A failure counts as a conflict. Orleans then reads the table and writes the same status again.</summary>
    private async Task<bool> TryLoadAsync(MembershipVersion version, CancellationToken cancellation)
    {
        using CancellationTokenSource timeout = new(MaxRefreshTime, time);
        using CancellationTokenSource either = CancellationTokenSource.CreateLinkedTokenSource(cancellation, timeout.Token);
        Task loading = refresh(version, either.Token);
        await loading.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return loading.IsCompletedSuccessfully;
    }
}
