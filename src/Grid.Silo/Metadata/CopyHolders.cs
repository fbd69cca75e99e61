using Grid.Silo.Membership;

namespace Grid.Silo.Metadata;

/// <inheritdoc/>
internal sealed class CopyHolders(ShardRecordStore records, GridSettings settings) : ICopyHolders
{
    public async Task<IReadOnlySet<string>> ReadAsync()
    {
        // The store limits the time of each read, and logs its failure.
        Task<StoredRecord?>[] reads = [.. Enumerable.Range(0, settings.Current.ShardCount).Select(records.ReadAsync)];
        await ((Task)Task.WhenAll(reads)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        StoredRecord?[] found = await Task.WhenAll(reads.Where(static read => read.IsCompletedSuccessfully)).ConfigureAwait(false);
        return found.SelectMany(static stored => stored?.Record.InSync ?? []).Select(static copy => copy.Silo).ToHashSet();
    }
}
