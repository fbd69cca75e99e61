using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;

namespace Grid.Commands;

/// <summary>The commands of a <see cref="CommandCall.IsSequence">sequence</see>, which have the same name and key.</summary>
internal readonly ref struct CommandSequence
{
    private readonly ReadOnlySpan<byte> _encoded;
    private readonly ReadOnlySpan<(int Start, int Length)> _arguments;

    /// <summary>The index of each command's first argument, and then the number of all arguments.</summary>
    private readonly ReadOnlySpan<int> _starts;

    /// <param name="encoded">The commands, each after its length.</param>
    /// <param name="arguments">An empty list, which must not change while the sequence is in use.</param>
    /// <param name="starts">Another such list.</param>
    /// <exception cref="MalformedException">A command is empty or incomplete.</exception>
    public CommandSequence(ReadOnlySpan<byte> encoded, PooledList<(int Start, int Length)> arguments, PooledList<int> starts)
    {
        starts.Add(0);
        for (SpanReader commands = new(encoded); commands.Remaining > 0;)
        {
            int length = commands.ReadBytes().Length;
            CommandArguments.Split(encoded[..commands.Position], commands.Position - length, arguments);
            starts.Add(arguments.Count);
        }

        _encoded = encoded;
        _arguments = arguments.Span;
        _starts = starts.Span;
    }

    public int Count => _starts.Length - 1;

    /// <summary>Returns a command, whose arguments aren't checked.</summary>
    public CommandArguments this[int index] => new(_encoded, _arguments[_starts[index].._starts[index + 1]]);
}
