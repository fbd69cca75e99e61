using Grid.Storage.Eviction;
using Grid.Storage.Retention;

namespace Grid.Storage;

/// <content>The state that a primary keeps between requests.</content>
public sealed partial class ShardStore
{
    /// <summary>The caches that are not empty. Each adds and removes itself.</summary>
    internal List<ShardCache> Caches { get; } = [];

    /// <summary>The watched keys, or null if there has never been one. Code that removes an entry must report it here first.</summary>
    internal AbsentKeys? AbsentKeys { get; private set; }

    /// <summary>Returns the watched keys of a primary's epoch, and drops those of an earlier one.</summary>
    internal AbsentKeys AbsentKeysOf(long epoch)
    {
        if (AbsentKeys?.Epoch == epoch)
            return AbsentKeys;
        AbsentKeys?.Clear();
        return AbsentKeys = new AbsentKeys(this, epoch);
    }

    private void TrimCaches()
    {
        for (int i = Caches.Count - 1; i >= 0; i--)
            Caches[i].Trim(UseClock.ToMs(Memory.UseClock.Now));
    }

    private void ClearCaches()
    {
        for (int i = Caches.Count - 1; i >= 0; i--)
            Caches[i].Clear();
    }
}
