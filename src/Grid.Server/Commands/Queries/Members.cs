using Grid.Admin.Data;
using Grid.Client.Queries;
using Grid.Formats.Queries;
using Grid.Server.Terminals;

namespace Grid.Server.Commands.Queries;

/// <summary>Converts the members that a command names for an order or index.</summary>
internal static class Members
{
    /// <summary>
    /// Gives each member without a type that of its stored values. Returns null after reporting that they have no single type.
    /// </summary>
    public static async Task<List<Term>?> ResolveAsync(QuerySource source, string[] members, CancellationToken cancellation)
    {
        List<Term> terms = [];
        try
        {
            foreach ((string path, FieldType? given) in members.Select(FilterText.ParseMember))
            {
                FieldType? type = given ?? await MemberTypes.FindAsync(source, keyPrefix: "", path, cancellation);
                if (type is null)
                    Terminal.Note($"no entry has a value for '{path}', so it counts as text. For another type, write it as in {path}:number.");
                terms.Add(FilterText.MemberAt(path, type ?? FieldType.Text));
            }
        }
        catch (FormatException unclear)
        {
            Terminal.Note(unclear.Message);
            return null;
        }

        return terms;
    }
}
