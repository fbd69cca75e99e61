namespace Grid.Client;

/// <summary>The contract of a procedure: its name and version, its types, and the keys that a call uses.</summary>
/// <remarks>
/// Keep it in a static field that callers and the <see cref="GridProcedure{TArgument, TResult}"/> share, so that the compiler checks the types
/// on both sides. Instances are immutable and thread-safe.
/// </remarks>
/// <typeparam name="TArgument">The type of the argument.</typeparam>
/// <typeparam name="TResult">The type of the result.</typeparam>
public sealed class GridProcedureReference<TArgument, TResult>
{
    private readonly Func<TArgument, GridKey[]> _keys;

    /// <summary>Initializes a new instance of the <see cref="GridProcedureReference{TArgument, TResult}"/> class.</summary>
    /// <param name="name">The procedure's name, from 1 to 128 characters.</param>
    /// <param name="keys">
    /// Returns at least one key that a call with an argument uses in the caller's keyspace. The call runs on the primary of one of them, and
    /// keeps its order with the client's other calls on all of them. The procedure can also use other keys, but each one on another shard
    /// costs a round trip. A silo can call this function too, to fetch the keys together.
    /// </param>
    public GridProcedureReference(string name, Func<TArgument, GridKey[]> keys)
    {
        GridProcedure.CheckName(name);
        ArgumentNullException.ThrowIfNull(keys);
        (Name, _keys) = (name, keys);
    }

    /// <summary>Gets the procedure's name.</summary>
    public string Name { get; }

    /// <summary>
    /// Gets the version, or 0 (the default) for none. A call runs only the procedure with the same name and version, and a silo can have
    /// several versions.
    /// </summary>
    /// <exception cref="ArgumentOutOfRangeException">The version is negative.</exception>
    public int Version
    {
        get;
        init
        {
            ArgumentOutOfRangeException.ThrowIfNegative(value);
            field = value;
        }
    }

    /// <summary>The name under which silos register the procedure.</summary>
    internal string FullName => field ??= Version == 0 ? Name : $"{Name}@{Version}";

    /// <summary>Returns the name, followed by the version if there is one, as in <c>transfer@2</c>.</summary>
    public override string ToString() => FullName;

    internal GridKey[] KeysOf(TArgument argument) => _keys(argument) is [_, ..] keys
        ? keys
        : throw new ArgumentException($"The reference to procedure '{Name}' must return at least one key for each argument.", nameof(argument));
}
