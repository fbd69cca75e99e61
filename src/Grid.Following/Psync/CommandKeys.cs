using System.Text;
using Grid.Commands;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;

namespace Grid.Following.Psync;

/// <summary>A key that a command uses.</summary>
/// <param name="Keyspace">Its keyspace.</param>
/// <param name="Index">The index of its argument.</param>
/// <param name="IsWritten">False if the command only reads it.</param>
internal readonly record struct KeyUse(string Keyspace, int Index, bool IsWritten);

/// <summary>Finds the keys that a translated command reads and writes. Reusable and not thread-safe.</summary>
internal sealed class CommandKeys
{
    private readonly PooledList<int> _indexes = [];
    private readonly List<KeyUse> _uses = [];

    /// <summary>Returns the keys of a command of the engine. The list is valid until the next call.</summary>
    public List<KeyUse> Find(string keyspace, CommandSpec spec, CommandArguments arguments)
    {
        _uses.Clear();
        _indexes.Clear();
        spec.FindKeys(arguments, _indexes);
        int? destination = DestinationOf(spec.Name);
        foreach (int index in _indexes)
            _uses.Add(new KeyUse(keyspace, index, IsWritten: index == (destination ?? index)));

        // The translator writes "COPY key destination KEYSPACE name REPLACE" and "GRID.MOVE key name".
        if (spec.Name == "COPY" && arguments.Count > 4)
            _uses[1] = _uses[1] with { Keyspace = Encoding.UTF8.GetString(arguments[4]) };
        else if (spec.Name == "GRID.MOVE")
            _uses.Add(new KeyUse(Encoding.UTF8.GetString(arguments[2]), Index: 1, IsWritten: true));
        return _uses;
    }

    /// <summary>Returns the index of the only key that a command writes, or null if it can write all of its keys.</summary>
    private int? DestinationOf(string name) => name switch
    {
        "COPY" or "BITOP" => 2,
        "SORT" or "GEORADIUS" or "GEORADIUSBYMEMBER" => _indexes.LastOrDefault(),
        "PFMERGE" => 1,
        _ => name.EndsWith("STORE", StringComparison.Ordinal) ? 1 : null,
    };
}
