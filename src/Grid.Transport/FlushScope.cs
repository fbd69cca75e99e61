using System.Runtime.CompilerServices;

namespace Grid.Transport;

/// <summary>Buffered output that is written on request.</summary>
public interface IFlushable
{
    /// <summary>Gets whether flushing adds to other outputs. A scope flushes such outputs first, so that the others write only once.</summary>
    bool FeedsOthers => false;

    /// <summary>Starts writing the buffered output. Must not block.</summary>
    void Flush();
}

/// <summary>
/// Defers flushes until the current thread has handled everything that it read from a connection. All replies to one read then leave in
/// one write for each destination, outside any shard lock and without a thread switch.
/// </summary>
/// <remarks>Scopes nest, and the outermost one flushes. Do not await inside a scope.</remarks>
public readonly ref struct FlushScope
{
    [ThreadStatic]
    private static Pending? _current;

    private readonly Pending _pending;

    private FlushScope(Pending pending) => _pending = pending;

    /// <summary>Gets whether the current thread is inside a scope.</summary>
    public static bool IsActive => _current is { Depth: > 0 };

    /// <summary>Opens a scope on the current thread.</summary>
    public static FlushScope Begin()
    {
        Pending pending = _current ??= new Pending();
        pending.Depth++;
        return new FlushScope(pending);
    }

    /// <summary>Flushes <paramref name="output"/> when the scope of the current thread ends.</summary>
    /// <returns>False if the thread has no scope; the caller must then arrange the flush.</returns>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool TryDefer(IFlushable output) => TryDefer(output, output.FeedsOthers);

    public void Dispose()
    {
        if (--_pending.Depth > 0)
            return;

        // An in-memory connection runs its reader during the flush, and that reader opens a scope of its own.
        while (true)
        {
            if (_pending.Feeding.TryDequeue(out Slot feeding))
                feeding.Output.Flush();
            else if (_pending.Others.TryDequeue(out Slot other))
                other.Output.Flush();
            else
                return;
        }
    }

    private static bool TryDefer(IFlushable output, bool feedsOthers)
    {
        if (_current is not { Depth: > 0 } pending)
            return false;
        Queue<Slot> outputs = feedsOthers ? pending.Feeding : pending.Others;
        foreach (Slot known in outputs)
        {
            if (ReferenceEquals(known.Output, output))
                return true;
        }

        outputs.Enqueue(new Slot(output));
        return true;
    }

    /// <summary>The deferred outputs. Each group keeps the order of its calls.</summary>
    private sealed class Pending
    {
        public Queue<Slot> Feeding { get; } = new();

        public Queue<Slot> Others { get; } = new();

        public int Depth { get; set; }
    }

    /// <summary>A struct element avoids the type check that a store into an array of interfaces needs.</summary>
    private readonly record struct Slot(IFlushable Output);
}
