using System.Text;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Formats.Rdb;

namespace Grid.Resp.Commands;

/// <summary>A library of Lua functions.</summary>
/// <param name="Name">The name in its first line.</param>
/// <param name="Code">The code, with that line.</param>
/// <param name="Functions">The functions that it registers.</param>
internal sealed record FunctionLibrary(string Name, byte[] Code, (string Name, byte[]? Description, string[] Flags)[] Functions)
{
    /// <summary>Parses the reply to <c>GRID.LIBRARY</c>.</summary>
    public static FunctionLibrary Parse(byte[] code, ReadOnlySpan<byte> description)
    {
        RespReader reader = new(description);
        var functions = new (string, byte[]?, string[])[reader.Read().Number / 3];
        string name = Encoding.ASCII.GetString(reader.Read().Text);
        for (int i = 0; i < functions.Length; i++)
        {
            functions[i] = (
                Encoding.ASCII.GetString(reader.Read().Text),
                reader.Read() is { IsNull: false } text ? text.Text.ToArray() : null,
                Encoding.ASCII.GetString(reader.Read().Text).Split(',', StringSplitOptions.RemoveEmptyEntries));
        }

        return new FunctionLibrary(name, code, functions);
    }
}

/// <summary>An immutable set of libraries, in which the names of libraries and those of functions are unique.</summary>
internal sealed class FunctionCatalog
{
    /// <summary>The limit on the code of all libraries.</summary>
    public const int MaxBytes = FunctionEntry.MaxBytes;

    private readonly Dictionary<string, FunctionLibrary> _byFunction = new(StringComparer.OrdinalIgnoreCase);

    /// <exception cref="CommandException">A name occurs twice, or the libraries are too large.</exception>
    public FunctionCatalog(IEnumerable<FunctionLibrary> libraries)
    {
        Libraries = [.. libraries.OrderBy(static library => library.Name, StringComparer.Ordinal)];
        if (Libraries.Zip(Libraries.Skip(1)).FirstOrDefault(static pair => pair.First.Name == pair.Second.Name).First is { } repeated)
            throw new CommandException($"ERR Library '{repeated.Name}' already exists");
        if (Libraries.Sum(static library => library.Code.Length) > MaxBytes)
            throw CommandException.Limit($"all libraries together can have at most {MaxBytes >> 20} MiB");
        foreach ((FunctionLibrary library, string name) in Libraries.SelectMany(static one => one.Functions, static (one, function) => (one, function.Name)))
        {
            if (!_byFunction.TryAdd(name, library))
                throw new CommandException($"ERR Function {name} already exists");
        }

        Payload = FunctionPayload.Write(Libraries.Select(static library => library.Code));
    }

    public static FunctionCatalog Empty { get; } = new([]);

    /// <summary>The libraries in the order of their names.</summary>
    public IReadOnlyList<FunctionLibrary> Libraries { get; }

    /// <summary>The libraries as a <see cref="FunctionPayload"/>.</summary>
    public byte[] Payload { get; }

    /// <summary>Returns the library of a function, or null.</summary>
    public FunctionLibrary? Find(ReadOnlySpan<byte> function) => _byFunction.GetValueOrDefault(Encoding.Latin1.GetString(function));

    public bool Contains(string library) => Libraries.Any(one => one.Name == library);

    /// <summary>Returns a catalog with more libraries, which can replace those with the same names.</summary>
    /// <exception cref="CommandException">A name occurs twice, or the libraries are too large.</exception>
    public FunctionCatalog With(IReadOnlyList<FunctionLibrary> added, bool replaces) =>
        new([.. replaces ? Libraries.ExceptBy(added.Select(static one => one.Name), static one => one.Name) : Libraries, .. added]);
}
