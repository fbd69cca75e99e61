using System.Text.RegularExpressions;
using Grid.Tests.Pages;

namespace Grid.Tests.Scripting;

/// <summary>Generates Lua scripts from <c>grammar.txt</c>. A script runs function bodies, and returns the results or error of each as text.</summary>
internal sealed partial class ScriptGenerator(int seed)
{
    private const int MaxDepth = 6;

    /// <summary>Hides the sign of NaN, which depends on the CPU, and the details of the few messages that Grid words differently.</summary>
    private const string Prelude = """
        local zero, out = tonumber('0'), {}
        local function show(v)
            if type(v) == 'number' then return v ~= v and 'nan' or string.format('%.17g', v) end
            if type(v) == 'string' then
                v = v:gsub('%-nan', 'nan'):gsub("bad argument #%d+ to '.-'", 'bad argument'):gsub('Expected .* but found .*', 'bad JSON')
                return '"' .. v:gsub('Lua redis lib command', 'Command') .. '"'
            end
            if type(v) ~= 'table' then return type(v) == 'boolean' and tostring(v) or type(v) end
            local parts = {}
            for key, value in pairs(v) do parts[#parts + 1] = show(key) .. '=' .. (type(value) == 'function' and 'f' or show(value)) end
            table.sort(parts)
            return '{' .. table.concat(parts, ' ') .. '}'
        end
        local function keys(t) local list = {} for key in pairs(t) do list[#list + 1] = tostring(key) end return table.concat(list, ' ') end
        local function unnamed(ok, v, w) return ok or v:gsub("%a+ '.-' %((a %a+ value)%)", '%1') .. '', ok and v, w end
        local function record(...) out[#out + 1] = select('#', ...) .. show({...}) end

        """;

    private static readonly Dictionary<string, List<string>> Rules = ReadRules();

    private readonly Random _random = new(seed);

    public static string ScriptOf(IEnumerable<string> bodies) =>
        $"{Prelude}{string.Concat(bodies.Select(static body => $"record(pcall(function() {body} end))\n"))}return out";

    public string Expand(string rule, int depth = 0)
    {
        List<string> alternatives = Rules[rule];
        string text = alternatives[depth < MaxDepth ? _random.Next(alternatives.Count) : 0];
        text = Choice().Replace(text, choice => choice.Groups[1].Value.Split('¦') is var options ? options[_random.Next(options.Length)] : "");
        return Reference().Replace(text, reference => Expand(reference.Groups[1].Value, depth + 1));
    }

    private static Dictionary<string, List<string>> ReadRules()
    {
        Dictionary<string, List<string>> rules = [];
        List<string> current = [];
        foreach (string line in File.ReadLines(Path.Combine(Page.Root, "tests/Grid.Tests/Scripting/grammar.txt")))
        {
            if (line is [' ', ..])
                current.Add(line.TrimStart());
            else if (line is [not '#', ..])
                rules.Add(line, current = []);
        }

        return rules;
    }

    [GeneratedRegex("«(.*?)»")]
    private static partial Regex Choice();

    [GeneratedRegex("@([a-zA-Z]+)")]
    private static partial Regex Reference();
}
