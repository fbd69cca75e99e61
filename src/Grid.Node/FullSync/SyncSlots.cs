using System.Diagnostics.CodeAnalysis;
using Grid.Node.Settings;

namespace Grid.Node.FullSync;

/// <summary>
/// Limits the number of concurrent syncs served by a silo's primaries. A sync waits for a slot before its window closes, so nothing is
/// scanned, announced or retained for a snapshot that cannot be sent yet.
/// </summary>
/// <remarks>Thread-safe. Slots are granted in request order.</remarks>
internal sealed class SyncSlots : IDisposable
{
    private readonly Lock _lock = new();
    private readonly HashSet<object> _holders = new(ReferenceEqualityComparer.Instance);
    private readonly LinkedList<(object Owner, Action Granted)> _waiting = new();
    private readonly INodeSettings _settings;

    public SyncSlots(INodeSettings settings)
    {
        _settings = settings;
        settings.Changed += GrantFree;
    }

    /// <summary>One slot for each thread. A small machine gets more, so that it encodes some snapshots while others wait for the link.</summary>
    public static int DefaultCount => Math.Max(4, BackgroundThreads.Count);

    /// <summary>The number of syncs that hold a slot.</summary>
    public int Held
    {
        get
        {
            lock (_lock)
                return _holders.Count;
        }
    }

    /// <summary>The number of syncs waiting for a slot.</summary>
    public int Waiting
    {
        get
        {
            lock (_lock)
                return _waiting.Count;
        }
    }

    /// <summary>
    /// Requests a slot for <paramref name="owner"/>. <paramref name="granted"/> is called once, on any thread, unless the request is
    /// released first. A callback that races with the release may still run.
    /// </summary>
    public void Request(object owner, Action granted)
    {
        lock (_lock)
            _waiting.AddLast((owner, granted));
        GrantFree();
    }

    /// <summary>Releases the owner's slot or cancels its request.</summary>
    public void Release(object owner)
    {
        lock (_lock)
        {
            _holders.Remove(owner);
            for (LinkedListNode<(object Owner, Action Granted)>? node = _waiting.First; node is not null; node = node.Next)
            {
                if (!ReferenceEquals(node.Value.Owner, owner))
                    continue;
                _waiting.Remove(node);
                break;
            }
        }

        GrantFree();
    }

    public void Dispose() => _settings.Changed -= GrantFree;

    private void GrantFree()
    {
        while (TryGrant(out Action? granted))
            granted();
    }

    private bool TryGrant([NotNullWhen(true)] out Action? granted)
    {
        lock (_lock)
        {
            granted = null;
            if (_holders.Count >= _settings.Current.MaxConcurrentSyncs || _waiting.First is not { } first)
                return false;
            _waiting.RemoveFirst();
            _holders.Add(first.Value.Owner);
            granted = first.Value.Granted;
            return true;
        }
    }
}
