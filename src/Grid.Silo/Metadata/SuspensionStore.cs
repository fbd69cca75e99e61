using Grid.Replication.Suspension;
using Grid.Silo.Contracts;
using Grid.Silo.Membership;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Storage;

namespace Grid.Silo.Metadata;

/// <summary>Reads and changes the cluster's <see cref="Suspensions"/>, and passes every value that it sees to the membership view.</summary>
/// <remarks>
/// Thread-safe. If the store has lost the value, the newest version that this silo knows stays in effect and the next change restores it.
/// </remarks>
internal sealed class SuspensionStore(IServiceProvider services, SiloMembership membership, IOptions<GridOptions> options)
{
    private readonly SharedValue<SuspensionsState> _value =
        new(services, options.Value.RecordStorage, "suspensions", services.GetService<IGridSiloServiceClient>()?.Time);

    /// <summary>Brings the membership view up to date with the store.</summary>
    public Task RefreshAsync() => ReadAsync();

    /// <summary>Replaces the stored value with its successor.</summary>
    /// <returns>False if the value has changed since the successor was derived from it.</returns>
    /// <exception cref="TimeoutException">The outcome is unknown; a later read shows it.</exception>
    public async Task<bool> TryWriteAsync(Suspensions next)
    {
        StoredValue<SuspensionsState> read = await ReadAsync().ConfigureAwait(false);
        if (membership.Current.Suspensions.Version != next.Version - 1)
            return false;
        try
        {
            await _value.WriteAsync(read, new SuspensionsState { Version = next.Version, Silos = [.. next.Silos] }).ConfigureAwait(false);
        }
        catch (InconsistentStateException)
        {
            await ReadAsync().ConfigureAwait(false);
            return false;
        }

        membership.Learn(next, isStored: true);
        return true;
    }

    /// <summary>Moves the value to the next store.</summary>
    public Task MoveAsync()
    {
        Suspensions known = membership.Current.Suspensions;
        return _value.MoveAsync(new SuspensionsState { Version = known.Version + 1, Silos = [.. known.Silos] });
    }

    private async Task<StoredValue<SuspensionsState>> ReadAsync()
    {
        StoredValue<SuspensionsState> read = await _value.ReadAsync().ConfigureAwait(false);
        membership.Learn(new Suspensions(read.State.Version, [.. read.State.Silos]), isStored: true);
        return read;
    }
}
