using System.Reflection;
using System.Reflection.Metadata;
using System.Reflection.PortableExecutable;
using System.Xml.Linq;
using Grid.Cluster.Tests.Server;
using Xunit;

namespace Grid.Cluster.Tests.Packages;

/// <summary>Holds the projects to the internal types of each other that the architecture page and <c>InternalAPI.txt</c> state.</summary>
public sealed class InternalInterfaceTests
{
    private const string WriteVariable = "GRID_WRITE_INTERNAL_API";
    private const string Header = "# The internal types and members that other projects may use, with those projects. See docs/architecture.md.";

    private static readonly string Sources = Path.Combine(ConfigurationPagesTests.Root(), "src");

    /// <summary>Each project with a friend that is no test. Names have no prefix, as in Silo.</summary>
    private static readonly (string Owner, string Friend)[] Friends =
    [
        .. from folder in Directory.GetDirectories(Sources, "Grid.*")
           from file in Directory.GetFiles(folder, "*.csproj")
           from entry in XDocument.Load(file).Descendants("InternalsVisibleTo")
           let friend = entry.Attribute("Include")!.Value
           where friend != "Grid.Benchmarks" && !friend.EndsWith(".Tests", StringComparison.Ordinal)
           select (ProjectOf(Path.GetFileName(folder)), ProjectOf(friend)),
    ];

    [Fact]
    public void The_architecture_page_states_every_friend()
    {
        IEnumerable<(string, string)> stated = File.ReadLines(Path.Combine(Sources, "docs", "architecture.md"))
            .SkipWhile(static line => !line.StartsWith("| Project | Uses internal types of", StringComparison.Ordinal))
            .Skip(2)
            .TakeWhile(static line => line.Length > 0)
            .Select(static line => line.Split('|', StringSplitOptions.TrimEntries))
            .SelectMany(static cells => cells[2].Split(", ").Select(owner => (owner, cells[1])));
        Assert.Equal(stated.Order(), Friends.Order());
    }

    [Fact]
    public void Every_friend_uses_an_internal_type() =>
        Assert.DoesNotContain(Friends, static pair => !FindUses(pair.Owner, pair.Friend).Any());

    [Fact]
    public void Friends_use_exactly_the_listed_types()
    {
        List<string> differences = [];
        foreach (IGrouping<string, string> friends in Friends.GroupBy(static pair => pair.Owner, static pair => pair.Friend))
        {
            string file = Path.Combine(Sources, $"Grid.{friends.Key}", "InternalAPI.txt");
            IEnumerable<string> uses = friends.Order(StringComparer.Ordinal)
                .SelectMany(friend => FindUses(friends.Key, friend).Distinct().Select(name => (Name: name, Friend: friend)))
                .GroupBy(static use => use.Name, static use => use.Friend)
                .Select(static users => $"{users.Key}: {string.Join(' ', users)}");
            string[] actual = [Header, .. uses.Order(StringComparer.Ordinal)];
            if (Environment.GetEnvironmentVariable(WriteVariable) == "1")
                File.WriteAllLines(file, actual);
            string[] listed = File.ReadAllLines(file);
            differences.AddRange(listed.Except(actual).Select(static line => $"- {line}"));
            differences.AddRange(actual.Except(listed).Select(static line => $"+ {line}"));
        }

        string advice = $"If the interface has to change, run this test with {WriteVariable}=1 and review the diff.";
        Assert.True(differences.Count == 0, $"{string.Join('\n', differences)}\n{advice}");
    }

    private static string ProjectOf(string assembly) => assembly == "grid" ? "Server" : assembly["Grid.".Length..];

    private static Assembly AssemblyOf(string project) => Assembly.Load(project == "Server" ? "grid" : $"Grid.{project}");

    /// <summary>Returns the internal types, and the internal members of public types that are not generic, that a friend references.</summary>
    private static IEnumerable<string> FindUses(string owner, string friend)
    {
        Assembly target = AssemblyOf(owner);
        using PEReader image = new(File.OpenRead(AssemblyOf(friend).Location));
        MetadataReader metadata = image.GetMetadataReader();
        foreach (TypeReferenceHandle handle in metadata.TypeReferences)
        {
            if (Resolve(metadata, handle, target) is { IsVisible: false } type && type.DeclaringType?.IsVisible != false)
                yield return type.FullName!;
        }

        foreach (MemberReference member in metadata.MemberReferences.Select(metadata.GetMemberReference))
        {
            if (member.Parent.Kind != HandleKind.TypeReference)
                continue;
            string name = metadata.GetString(member.Name);
            if (Resolve(metadata, (TypeReferenceHandle)member.Parent, target) is { IsVisible: true } type && IsInternal(type, name))
                yield return $"{type.FullName}.{name}";
        }
    }

    private static bool IsInternal(Type type, string member) => Array.TrueForAll(
        type.GetMember(member, BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.Instance | BindingFlags.Static),
        static found => found is MethodBase { IsAssembly: true } or MethodBase { IsPrivate: true } or FieldInfo { IsAssembly: true });

    /// <summary>Returns a referenced type if it is in an assembly, and otherwise null.</summary>
    private static Type? Resolve(MetadataReader metadata, TypeReferenceHandle handle, Assembly target)
    {
        TypeReference type = metadata.GetTypeReference(handle);
        string name = metadata.GetString(type.Name);
        if (type.ResolutionScope.Kind == HandleKind.TypeReference)
        {
            Type? parent = Resolve(metadata, (TypeReferenceHandle)type.ResolutionScope, target);
            return parent?.GetNestedType(name, BindingFlags.Public | BindingFlags.NonPublic);
        }

        string assembly = metadata.GetString(metadata.GetAssemblyReference((AssemblyReferenceHandle)type.ResolutionScope).Name);
        return assembly == target.GetName().Name ? target.GetType($"{metadata.GetString(type.Namespace)}.{name}") : null;
    }
}
