using Grid.Formats.Operations;

namespace Grid.Client.Feeds;

/// <summary>Notifies a caller whenever it must check a key again. See <see cref="KeyWatches.Start"/>. Thread-safe.</summary>
internal sealed class KeyWatch(KeyWatches owner, string keyspace, byte[] key, Action<bool> notify) : IDisposable
{
    private volatile bool _isActive;

    public string Keyspace => keyspace;

    public byte[] Key => key;

    public ulong Hash { get; } = KeyList.HashOf(key);

    /// <summary>Whether the key's shard reports its changes. A notification follows whenever this property changes.</summary>
    public bool IsActive
    {
        get => _isActive;
        set => _isActive = value;
    }

    /// <summary>The group that polls for the key, or null. The lock of the owner guards it.</summary>
    public KeyGroup? Group { get; set; }

    /// <summary>Notifies watches. The caller must hold no lock.</summary>
    public static void Notify(IEnumerable<KeyWatch> watches, bool hasChanged)
    {
        foreach (KeyWatch watch in watches)
            watch.Notify(hasChanged);
    }

    public void Dispose() => owner.Stop(this);

    private void Notify(bool hasChanged) => notify(hasChanged);
}
