namespace Grid.Resp.Scripting.Runtime;

/// <summary>The states of a coroutine, with the names that <c>coroutine.status</c> has for them.</summary>
internal enum CoroutineStatus
{
    Suspended,
    Running,

    /// <summary>It has resumed another coroutine.</summary>
    Normal,
    Dead,
}

/// <summary>A function with a stack of its own, which can suspend its calls. It runs on the script's thread.</summary>
internal sealed class Coroutine(Closure body)
{
    public Closure Body => body;

    public CallStack Stack { get; } = new();

    public CoroutineStatus Status { get; set; }

    /// <summary>The number of calls from C# while it runs. It can't yield across further ones.</summary>
    public int Nesting { get; set; }

    /// <summary>The position of the call that has yielded, which receives the values of the next resumption.</summary>
    public int YieldSlot { get; set; }

    /// <summary>The number of values that it has yielded. They follow <see cref="YieldSlot"/>.</summary>
    public int YieldedValues { get; set; }
}
