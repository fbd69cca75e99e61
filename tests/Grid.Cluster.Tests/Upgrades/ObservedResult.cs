using System.Text.Json;

namespace Grid.Cluster.Tests.Upgrades;

/// <summary>The parts of a command's or a route's result that a script can depend on. Messages are not among them.</summary>
internal sealed class ObservedResult
{
    private readonly List<string> _exact;

    /// <summary>The fields of the JSON objects at each path, as <c>NAME:KIND</c>.</summary>
    private readonly SortedDictionary<string, SortedSet<string>> _fields = new(StringComparer.Ordinal);

    /// <param name="code">The exit code or the status code.</param>
    /// <param name="output">The standard output or the body.</param>
    /// <param name="errors">The error output.</param>
    /// <param name="isExact">Whether the output is data that must stay the same. Otherwise, only its JSON fields count.</param>
    public ObservedResult(int code, string output, string errors, bool isExact)
    {
        Text = $"code {code}\n{output}{errors}";
        _exact = [$"code {code}"];
        if (isExact)
            _exact.Add($"prints {string.Join(' ', output.Split((char[])[' ', '\t', '\r', '\n'], StringSplitOptions.RemoveEmptyEntries))}");
        else if (output is ['{' or '[', ..])
            AddFields("$", JsonElement.Parse(output));
    }

    /// <summary>The complete result, for a failure message.</summary>
    public string Text { get; private set; }

    /// <summary>The lines of a recording.</summary>
    public IEnumerable<string> Lines =>
        _exact.Concat(_fields.SelectMany(static path => path.Value.Chunk(5).Select(some => $"{path.Key} {string.Join(' ', some)}")));

    /// <summary>Adds the command's effect on a running application, which must stay the same.</summary>
    public ObservedResult With(string effect)
    {
        _exact.Add(effect);
        Text += $"\n{effect}";
        return this;
    }

    /// <summary>Returns whether a recorded line holds for this result, which can have more fields.</summary>
    /// <remarks>Timing decides whether some arrays have elements and some fields are null, so both match any content.</remarks>
    public bool Satisfies(string recorded)
    {
        if (recorded.Split(' ') is not [['$', ..] path, .. var expected])
            return _exact.Contains(recorded);
        if (!_fields.TryGetValue(path, out SortedSet<string>? actual))
            return path != "$" && _fields.ContainsKey("$");
        return expected.All(field => actual.Any(other => IsCompatible(field.Split(':'), other.Split(':'))));
    }

    private static bool IsCompatible(string[] one, string[] other) =>
        one[0] == other[0] && (one[^1] == other[^1] || one[^1] == "Null" || other[^1] == "Null");

    private static string KindOf(JsonElement value) =>
        value.ValueKind is JsonValueKind.True or JsonValueKind.False ? "Boolean" : value.ValueKind.ToString();

    private void AddFields(string path, JsonElement value)
    {
        if (value.ValueKind == JsonValueKind.Array)
        {
            _fields.TryAdd(path, []);
            foreach (JsonElement element in value.EnumerateArray())
                AddFields($"{path}[]", element);
        }
        else if (value.ValueKind == JsonValueKind.Object)
        {
            _fields.TryAdd(path, new SortedSet<string>(StringComparer.Ordinal));
            foreach (JsonProperty field in value.EnumerateObject())
            {
                _fields[path].Add($"{field.Name}:{KindOf(field.Value)}");
                AddFields($"{path}.{field.Name}", field.Value);
            }
        }
    }
}
