using System.Security.Cryptography;
using System.Text;
using System.Text.RegularExpressions;

namespace Grid.Kubernetes;

/// <summary>A ConfigMap or a Secret in the pod's namespace.</summary>
/// <param name="Store">The name of the store that the object belongs to.</param>
/// <param name="Name">The object's name.</param>
/// <param name="IsSecret">Whether it is a Secret.</param>
internal sealed record ObjectName(string Store, string Name, bool IsSecret)
{
    public override string ToString() => $"{(IsSecret ? "Secret" : "ConfigMap")} {Name}";
}

/// <summary>Maps the metadata to objects that are named <c>STORE.KIND.KEY</c>. Stored data and roles depend on these names.</summary>
/// <param name="store">The name of the store.</param>
internal sealed partial class ObjectNames(string store)
{
    /// <summary>The limit of a label's value, and of each part of a name.</summary>
    private const int MaxLength = 63;

    private const int HashLength = 12;

    /// <summary>Users have password hashes, and keyspace settings have the encrypted credentials of links.</summary>
    private static readonly string[] SecretKinds = ["users", "keyspaces"];

    /// <summary>Returns why a name can't be used for a store, as the predicate of a sentence, or null.</summary>
    public static string? FindProblem(string store) => IsValid(store)
        ? null
        : $"is '{store}'; expected up to {MaxLength} lowercase letters, digits and hyphens, with a letter or digit at each end";

    public ObjectName OfMembers(string clusterId) => new(store, $"{store}.members.{Escape(clusterId)}", IsSecret: false);

    /// <summary>The key of a second cache, as in a blue/green deployment, ends with an at sign and its cluster ID.</summary>
    public ObjectName OfRecord(string kind, string key) =>
        new(store, string.Join('.', key.Split('@', 2).Select(Escape).Prepend(kind).Prepend(store)), SecretKinds.Contains(kind));

    private static bool IsValid(string part) => part.Length <= MaxLength && ValidPart().IsMatch(part);

    /// <summary>Keeps the usable characters of an invalid part, and adds a hash so that different parts stay different.</summary>
    private static string Escape(string part)
    {
        if (IsValid(part))
            return part;
        string readable = string.Concat(part.Where(char.IsAsciiLetterOrDigit).Take(MaxLength - HashLength - 1)).ToLowerInvariant();
        string hash = Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(part)))[..HashLength];
        return $"{readable}-{hash}".TrimStart('-');
    }

    [GeneratedRegex(@"^[a-z0-9]([a-z0-9-]*[a-z0-9])?\z")]
    private static partial Regex ValidPart();
}
