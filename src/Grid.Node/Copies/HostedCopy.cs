using Grid.Replication.Copies;
using Grid.Replication.Primary;
using Grid.Replication.Replica;
using Grid.Replication.Takeover;

namespace Grid.Node.Copies;

/// <summary>The slot for one shard's copy on a silo, and the copy's current owner.</summary>
internal sealed class HostedCopy(ShardCopy copy)
{
    private ShardCopy _copy = copy;

    /// <summary>The installed copies whose locks are held, or null if there are none.</summary>
    private Stack<ShardCopy>? _installed;
    private bool _freed;
    private bool _pinned;
    private int _request;

    public int Shard { get; } = copy.Shard;

    /// <summary>The current copy. A load replaces it.</summary>
    public ShardCopy Copy => Volatile.Read(ref _copy);

    /// <summary>The primary that owns the copy, if any.</summary>
    public ShardPrimary? Primary { get; set; }

    /// <summary>Tracks the terms that ended with an internal error.</summary>
    public TermErrorBackoff ErrorBackoff { get; } = new();

    /// <summary>Whether the copy is kept although the shard does not need it.</summary>
    public SpareState Spare { get; } = new();

    /// <inheritdoc cref="SpareState.IsSpare"/>
    public bool IsSpare => Primary is null && Spare.IsSpare(Copy);

    /// <summary>The last term that was handed over, and its receiver.</summary>
    public SurrenderedReign? Surrendered { get; set; }

    /// <summary>Whether an operator has pinned the primary to this silo for its term. Thread-safe.</summary>
    public bool IsPinned
    {
        get => Volatile.Read(ref _pinned);
        set => Volatile.Write(ref _pinned, value);
    }

    /// <summary>The replica that owns the copy, if any.</summary>
    public ShardReplica? Replica { get; set; }

    /// <summary>Receives items for <see cref="Replica"/> on any thread. Null until there has been a replica.</summary>
    public ICommandReceiver? Commands { get; set; }

    /// <summary>Notifies the owner, on its own turns, that the data it is waiting for is on disk. Called outside the lock.</summary>
    public Action? Persisted { get; set; }

    /// <summary>Records that the owner is waiting for the journal. Thread-safe.</summary>
    /// <returns>Whether it was not waiting before, so that the caller must queue the copy.</returns>
    public bool AddRequest(JournalRequest request) => Interlocked.Or(ref _request, (int)request) == 0;

    /// <summary>Returns and clears the requests. Thread-safe.</summary>
    public JournalRequest TakeRequest() => (JournalRequest)Interlocked.Exchange(ref _request, 0);

    /// <summary>Whether the slot has been released and must no longer be used. Thread-safe; set before the copy is freed.</summary>
    public bool IsFreed => Volatile.Read(ref _freed);

    /// <summary>Runs <paramref name="use"/> under the lock of the current copy and of any copy that it installs.</summary>
    public T Use<T>(Func<ShardCopy, T> use) => Use(use, static (copy, use) => use(copy));

    /// <summary>Like <see cref="Use{T}"/>, but returns null if the lock stays taken for <paramref name="timeout"/>.</summary>
    public bool? TryUse(Func<ShardCopy, bool> use, TimeSpan timeout) => TryUse(use, static (copy, use) => use(copy), timeout);

    /// <summary>Like the other overload, with an argument instead of a closure.</summary>
    public bool? TryUse<TArgument>(TArgument argument, Func<ShardCopy, TArgument, bool> use, TimeSpan timeout)
    {
        Lock gate = Copy.Gate;
        if (!gate.TryEnter(timeout))
            return null;
        try
        {
            return Use(argument, use);
        }
        finally
        {
            gate.Exit();
        }
    }

    /// <summary>Like the other overload, with an argument instead of a closure.</summary>
    public T Use<TArgument, T>(TArgument argument, Func<ShardCopy, TArgument, T> use)
        where TArgument : allows ref struct
    {
        using Scope scope = Enter();
        return use(scope.Copy, argument);
    }

    /// <summary>Takes the locks that <see cref="Use{T}"/> holds, until the result is disposed.</summary>
    public Scope Enter()
    {
        while (true)
        {
            ShardCopy copy = Copy;
            Lock.Scope locked = copy.Gate.EnterScope();
            if (ReferenceEquals(copy, _copy))
                return new Scope(this, copy, locked);
            locked.Dispose();
        }
    }

    /// <summary>
    /// Installs a loaded copy. Call this only within <see cref="Use{T}"/>, which holds the new copy's lock until it returns, because the
    /// calling step continues with the copy while other threads can already find it.
    /// </summary>
    /// <exception cref="InvalidOperationException">The calling thread does not hold the current copy's lock.</exception>
    public void Install(ShardCopy loaded)
    {
        ShardCopy old = _copy;
        if (!old.Gate.IsHeldByCurrentThread)
            throw new InvalidOperationException($"A copy of shard {Shard} can be replaced only while its lock is held.");
        loaded.Gate.Enter();
        (_installed ??= new Stack<ShardCopy>()).Push(loaded);
        Volatile.Write(ref _copy, loaded);
        old.Dispose();
    }

    /// <summary>Takes ownership of the copy for a takeover. From then on, its tail is frozen and it rejects older epochs.</summary>
    /// <returns>The owner token, or null if this is no longer the copy that the plan is for.</returns>
    public long? TakeOver(TakeoverPlan plan) => Use<long?>(copy =>
    {
        bool fits = plan.Verdict == TakeoverVerdict.Create
            ? copy.Log.EndOffset == 0 && copy.State != CopyState.Loading
            : copy.Name == plan.Copy && copy.State == CopyState.Complete;
        if (!fits || IsFreed)
            return null;
        copy.State = CopyState.Complete;
        copy.Observe(plan.Epoch, 0);
        Replica?.Dispose();
        Replica = null;
        return copy.TakeOwnership();
    });

    /// <summary>Releases the slot and frees its copy.</summary>
    public void Free() => Use(_ =>
    {
        Volatile.Write(ref _freed, true);
        Replica?.Dispose();
        Replica = null;
        Copy.TakeOwnership();
        Copy.Dispose();
        return true;
    });

    /// <summary>
    /// Releases the locks of installed copies. Call this while the first lock is still held. The stack is emptied first, because a waiting
    /// thread may install another copy as soon as the newest lock is free.
    /// </summary>
    private void LeaveInstalled(int before)
    {
        if (_installed is null || _installed.Count == before)
            return;
        ShardCopy[] left = new ShardCopy[_installed.Count - before];
        for (int i = 0; i < left.Length; i++)
            left[i] = _installed.Pop();
        if (before == 0)
            _installed = null;
        foreach (ShardCopy copy in left)
            copy.Gate.Exit();
    }

    /// <summary>Holds the lock of a copy, and of those that are installed in its place.</summary>
    public ref struct Scope(HostedCopy hosted, ShardCopy copy, Lock.Scope locked)
    {
        private readonly int _installedBefore = hosted._installed?.Count ?? 0;
        private Lock.Scope _locked = locked;

        public readonly ShardCopy Copy => copy;

        public void Dispose()
        {
            try
            {
                hosted.LeaveInstalled(_installedBefore);
            }
            finally
            {
                _locked.Dispose();
            }
        }
    }
}
