using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Silo.Records;

namespace Grid.Silo.Metadata;

/// <summary>Reads and advances <see cref="ClusterState.InitialRestore"/>. Thread-safe.</summary>
/// <remarks>Each method throws <see cref="GridUnavailableException"/> if it should be retried.</remarks>
internal sealed class InitialRestoreStore(ClusterStateStore store)
{
    public async Task<string?> GetAsync() => (await ReadAsync()).State.InitialRestore;

    /// <summary>Replaces any state except the final one.</summary>
    public Task SetAsync(string next) => ChangeAsync(next, static state => state != InitialRestoreStates.Done);

    /// <summary>Records a manual restore, which a later automatic one would revert. A started one records its own end.</summary>
    public Task NoteRestoredAsync() => ChangeAsync(InitialRestoreStates.Done, static state => state == InitialRestoreStates.Pending);

    private async Task ChangeAsync(string next, Func<string?, bool> isReplaced)
    {
        StoredValue<ClusterState> read = await ReadAsync();
        if (!isReplaced(read.State.InitialRestore))
            return;
        ClusterState changed = read.State.Copy();
        changed.InitialRestore = next;
        if (!await store.TryWriteAsync(read, changed))
            throw new GridUnavailableException("The cluster state was changed concurrently.");
    }

    private async Task<StoredValue<ClusterState>> ReadAsync() => await store.ReadAsync() is { State.Bootstrapped: true } read
        ? read
        : throw new GridUnavailableException("The cluster is not bootstrapped yet.");
}
