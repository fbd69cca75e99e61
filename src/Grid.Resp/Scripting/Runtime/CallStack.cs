namespace Grid.Resp.Scripting.Runtime;

/// <summary>One active call. Positions are indexes into <see cref="CallStack.Values"/>.</summary>
internal sealed class Frame
{
    /// <summary>The function, or null if it is written in C#.</summary>
    public Closure? Closure { get; set; }

    /// <summary>The position of the function, which its results replace.</summary>
    public int Slot { get; set; }

    /// <summary>The position of the first register. The values of <c>...</c> end here.</summary>
    public int Base { get; set; }

    /// <summary>The first position that the call does not use.</summary>
    public int End { get; set; }

    public int Varargs { get; set; }

    /// <summary>The index of the running instruction.</summary>
    public int Current { get; set; }

    /// <summary>The number of frames that this one has replaced.</summary>
    public long TailCalls { get; set; }

    public int Line => Closure!.Prototype.Lines[Current];
}

/// <summary>The values and frames of the active calls. They are on the heap, so recursion in Lua does not use the thread's stack.</summary>
internal sealed class CallStack
{
    private const int MaxFrames = 20_000;
    private const int MaxValues = 1 << 20;
    private const int InitialValues = 256;
    private const int MaxRetainedValues = 4096;
    private const int MaxRetainedFrames = 256;
    private const int CallSiteFrames = 5;

    /// <summary>The captured variables that are still on the stack, in its order.</summary>
    private readonly List<Upvalue> _open = [];

    /// <summary>The first frame stands for the host. Those above the deepest call so far are null.</summary>
    private Frame[] _frames = [new()];
    private int _used;

    /// <summary>Any call can replace this array with a larger one.</summary>
    public LuaValue[] Values { get; private set; } = new LuaValue[InitialValues];

    public int Depth { get; private set; }

    public Frame Top => _frames[Depth];

    /// <summary>The line that the innermost Lua function is running, or 0.</summary>
    public int Line => InnermostLuaFrame?.Line ?? 0;

    private Frame? InnermostLuaFrame =>
        Array.FindLastIndex(_frames, Depth, static frame => frame.Closure is not null) is >= 0 and int index ? _frames[index] : null;

    /// <summary>Makes the positions below <paramref name="end"/> usable.</summary>
    public void Reserve(int end)
    {
        if (end <= _used)
            return;
        if (end > Values.Length)
        {
            LuaValue[] values = Values;
            Array.Resize(ref values, end <= MaxValues ? Math.Min(2 * end, MaxValues) : throw Overflow());
            Values = values;
        }

        _used = end;
    }

    public Frame Push(Closure? closure, int slot, int first, int end)
    {
        if (Depth == MaxFrames)
            throw Overflow();
        Reserve(end);
        if (Depth + 1 == _frames.Length)
            Array.Resize(ref _frames, 2 * _frames.Length);
        Frame frame = _frames[Depth + 1] ??= new Frame();
        Depth++;
        (frame.Closure, frame.Slot, frame.Base, frame.End, frame.Current, frame.TailCalls) = (closure, slot, first, end, 0, 0);
        return frame;
    }

    public void Pop() => _frames[Depth--].Closure = null;

    /// <summary>Drops the calls that an error has ended, and their variables from a position on.</summary>
    public void Unwind(int depth, int slot)
    {
        Close(slot);
        while (Depth > depth)
            Pop();
    }

    /// <summary>Drops everything that a script has left.</summary>
    public void Clear()
    {
        Unwind(depth: 0, slot: 0);
        if (Values.Length > MaxRetainedValues)
            Values = new LuaValue[InitialValues];
        else
            Array.Clear(Values, 0, _used);
        _used = 0;
        if (_frames.Length > MaxRetainedFrames)
            Array.Resize(ref _frames, MaxRetainedFrames);
    }

    /// <summary>Returns the upvalue that all closures share for a variable of the running function.</summary>
    public Upvalue Capture(int slot)
    {
        int index = _open.Count;
        while (index > 0 && _open[index - 1].Slot >= slot)
            index--;
        if (index == _open.Count || _open[index].Slot != slot)
            _open.Insert(index, new Upvalue(this, slot));
        return _open[index];
    }

    /// <summary>Moves the captured variables from a position on off the stack.</summary>
    public void Close(int slot)
    {
        while (_open.Count > 0 && _open[^1].Slot >= slot)
        {
            _open[^1].Close();
            _open.RemoveAt(_open.Count - 1);
        }
    }

    /// <summary>Returns the prefix of an error message for the running function (level 0) or a caller. Only Lua code has a position.</summary>
    public string PositionOf(long level)
    {
        int index = Depth;
        for (; level > 0 && index > 0; index--)
            level -= 1 + _frames[index].TailCalls;
        return level == 0 ? PositionOf(_frames[index]) : "";
    }

    /// <summary>Returns a hash of the running instructions of the innermost calls. It is the same in every process.</summary>
    public int HashCallSite()
    {
        int hash = 0;
        for (int index = Depth; index > Math.Max(0, Depth - CallSiteFrames); index--)
        {
            if (_frames[index] is { Closure: { } closure } frame)
                hash = (((((hash * 8191) + frame.Line) * 8191) + closure.Prototype.Code.Length) * 8191) + frame.Current;
        }

        return hash;
    }

    public ScriptError Overflow() => ScriptError.Of($"{PositionOf(InnermostLuaFrame)}stack overflow");

    private static string PositionOf(Frame? frame) => frame?.Closure is { } closure ? $"{closure.Prototype.ChunkName}:{frame.Line}: " : "";
}
