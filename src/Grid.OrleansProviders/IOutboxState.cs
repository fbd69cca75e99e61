using Grid.Client;
using Orleans.Storage;

namespace Grid.OrleansProviders;

/// <summary>A grain's persistent state that can be written in one transaction with events, jobs and any other data in the grid.</summary>
/// <remarks>Inject it with <see cref="OutboxStateAttribute"/>. It is stored exactly like the <c>[PersistentState]</c> of that name.</remarks>
/// <typeparam name="TState">The type of the state.</typeparam>
public interface IOutboxState<TState> : IPersistentState<TState>
{
    /// <summary>Writes the state together with the writes of a delegate. Either all of them take effect or none.</summary>
    /// <remarks>
    /// After a failure, the state in memory has changes whose events were not stored. Until you call <c>ReadStateAsync</c>, every write
    /// except a retry of the same one throws. Unless you call it at once, the grain is also deactivated after its current call.
    /// </remarks>
    /// <param name="body">
    /// Adds to the transaction, as in <c>tx =&gt; tx.PublishAsync(stream, item)</c>. It can run several times, so it must have no other side
    /// effects. The state is serialized before it runs.
    /// </param>
    /// <param name="cancellationToken">A token to cancel the transaction. It has no effect once the commit has been sent.</param>
    /// <exception cref="InconsistentStateException">
    /// Another activation has written the state, or an earlier write has failed or is still in progress. Nothing was written.
    /// </exception>
    /// <exception cref="GridIndeterminateException">All of the writes or none of them may have been applied.</exception>
    Task WriteStateAsync(Func<IGridTransaction, Task> body, CancellationToken cancellationToken = default);
}

/// <summary>Injects an <see cref="IOutboxState{TState}"/> into a grain's constructor.</summary>
/// <param name="stateName">The name of the state.</param>
/// <param name="storageName">The name of a grain storage on the grid, or null for the default storage.</param>
[AttributeUsage(AttributeTargets.Parameter)]
public sealed class OutboxStateAttribute(string stateName, string? storageName = null) : Attribute, IFacetMetadata
{
    /// <summary>Gets the name of the state.</summary>
    public string StateName => stateName;

    /// <summary>Gets the name of the grain storage, or null for the default storage.</summary>
    public string? StorageName => storageName;
}
