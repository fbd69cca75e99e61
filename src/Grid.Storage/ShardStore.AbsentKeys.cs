namespace Grid.Storage;

/// <content>Watched keys that do not exist.</content>
public sealed partial class ShardStore
{
    /// <summary>The watched keys, or null if there has never been one. Code that removes an entry must report it here first.</summary>
    internal AbsentKeys? AbsentKeys { get; private set; }

    /// <summary>Returns the watched keys of a primary's epoch, and drops those of an earlier one.</summary>
    internal AbsentKeys AbsentKeysOf(long epoch) => AbsentKeys?.Epoch == epoch ? AbsentKeys : AbsentKeys = new AbsentKeys(this, epoch);
}
