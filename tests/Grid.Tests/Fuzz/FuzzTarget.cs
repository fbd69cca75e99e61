namespace Grid.Tests.Fuzz;

/// <summary>A parser of untrusted input.</summary>
/// <param name="Valid">Inputs that the parser accepts.</param>
/// <param name="Read">Parses a whole input. It catches the exceptions declared for corrupt input; any other exception is a bug.</param>
internal sealed record FuzzTarget(byte[][] Valid, Action<byte[]> Read)
{
    /// <summary>The number of inputs of a full run when no duration is set, usually about half a second's worth.</summary>
    public int Inputs { get; init; } = 20_000;

    /// <summary>The maximum number of bytes that the parser may allocate for one input, whatever lengths the input declares.</summary>
    public long AllocatedMax { get; init; } = 4 << 20;

    /// <summary>Recomputes the checksums of an input, so that the corruption gets past them.</summary>
    public Action<byte[]>? Repair { get; init; }

    /// <summary>Returns the input for a seed.</summary>
    /// <param name="seed">The seed.</param>
    /// <param name="repairs">Whether every second input gets valid checksums. Only a bug could write such data, so this is for long
    /// runs.</param>
    public byte[] Make(int seed, bool repairs)
    {
        byte[] input = Mutator.Make(Valid, seed);
        if (repairs && seed % 2 == 0)
            Repair?.Invoke(input);
        return input;
    }
}
