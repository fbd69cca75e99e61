using Grid.Silo.Membership;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Silo.Metadata.Migration;

/// <summary>
/// Delegates to the active membership table: the current store's, or the next store's once the current table is marked as migrated
/// (<see cref="TableMark"/>). A silo without the next store refuses to start on an inactive table, so it never creates a second cluster.
/// </summary>
/// <remarks>
/// A silo that has not read the marker cannot write: the marker has its own version, so the write conflicts and the silo reads the table
/// again. It also cannot write data read from one store to the other, because the next table's version is higher than any version of the
/// current table. Thread-safe.
/// </remarks>
/// <param name="present">The current store's table.</param>
/// <param name="next">The destination store, or null if there is none.</param>
internal sealed partial class MovingTable(IMembershipTable present, NextRecords? next) : DelegatingTable
{
    private volatile bool _hasMoved;

    protected override IMembershipTable Inner => _hasMoved ? next!.Table : present;

    /// <summary>Wraps the currently registered membership table, if there is one.</summary>
    public static void AddTo(IServiceCollection services)
    {
        if (MembershipTables.Take(services) is not { } table)
            return;
        services.AddSingleton(provider => new MovingTable(table(provider), provider.GetService<NextRecords>()));
        services.AddSingleton<IMembershipTable>(static provider => provider.GetRequiredService<MovingTable>());
    }

    /// <exception cref="OrleansConfigurationException">The metadata is in a store that this silo is not configured for.</exception>
    public override async Task InitializeMembershipTableAsync(bool tryInitTableVersion, CancellationToken cancellationToken)
    {
        bool hadMoved = _hasMoved;
        await Inner.InitializeMembershipTableAsync(tryInitTableVersion, cancellationToken).ConfigureAwait(false);
        MembershipTableData table = await ReadAllAsync(cancellationToken).ConfigureAwait(false);
        if (_hasMoved && !hadMoved && table.Members.Count == 0)
            throw new OrleansConfigurationException($"The metadata of this cluster has moved to {next!.Name}, but the store in Clustering:Next contains no members. It was emptied, or it is not the store that the other silos use.");
    }

    public override async Task<MembershipTableData> ReadAllAsync(CancellationToken cancellationToken)
    {
        if (!_hasMoved)
        {
            MembershipTableData table = await present.ReadAllAsync(cancellationToken).ConfigureAwait(false);
            if (TableMark.Of(table) is not { } mark)
                return TableMark.Hide(table);
            if (next is null || !mark.HasMoved || mark.Store != next.Name)
                throw new OrleansConfigurationException($"{mark.Reason}.");
            await next.Table.InitializeMembershipTableAsync(tryInitTableVersion: true, cancellationToken).ConfigureAwait(false);
            _hasMoved = true;
        }

        return TableMark.Hide(await next!.Table.ReadAllAsync(cancellationToken).ConfigureAwait(false));
    }

    /// <summary>Checks first which table is active, because heartbeats are not protected by a version.</summary>
    public override async Task UpdateIAmAliveAsync(MembershipEntry entry, CancellationToken cancellationToken)
    {
        if (next is not null && !_hasMoved)
            await ReadAllAsync(cancellationToken).ConfigureAwait(false);
        await Inner.UpdateIAmAliveAsync(entry, cancellationToken).ConfigureAwait(false);
    }
}
