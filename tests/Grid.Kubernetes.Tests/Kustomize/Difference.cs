using System.Text.Json.Nodes;
using Grid.Kubernetes.Tests.Chart;

namespace Grid.Kubernetes.Tests.Kustomize;

/// <summary>
/// Expresses the difference between two variants of the chart as patches. <see cref="OverlayEqualityTests"/> checks that they are complete.
/// </summary>
internal sealed record Difference(Manifests Before, Manifests After)
{
    /// <summary>Returns a strategic merge patch with the new and changed fields of an object. It omits list items without a name.</summary>
    public JsonObject MergePatch(string id)
    {
        JsonObject item = After.Objects[id];
        return new JsonObject
        {
            ["apiVersion"] = (string?)item["apiVersion"],
            ["kind"] = (string?)item["kind"],
            ["metadata"] = new JsonObject { ["name"] = (string?)item["metadata"]!["name"] },
            ["spec"] = Changes(Before.Objects[id]["spec"], item["spec"]!),
        };
    }

    /// <summary>Returns a JSON patch for a path of an object, for the fields that Kustomize cannot merge.</summary>
    public JsonArray JsonPatch(string id, string path)
    {
        JsonNode? Find(JsonNode? item) => path.Split('/')[1..].Aggregate(item, static (node, name) => node![name]);
        return [.. Operations(path, Find(Before.Objects[id]), Find(After.Objects[id]))];
    }

    /// <summary>Returns a network policy for only the newly allowed traffic. The direction is <c>Ingress</c> or <c>Egress</c>.</summary>
    public JsonNode AddedPolicy(string name, string direction)
    {
        string field = direction.ToLowerInvariant();
        string peers = direction == "Ingress" ? "from" : "to";
        JsonNode policy = After.Objects["NetworkPolicy/grid"].DeepClone();
        JsonArray rules = policy["spec"]![field]!.DeepClone().AsArray();
        foreach (JsonNode? old in Before.Objects["NetworkPolicy/grid"]["spec"]![field]!.AsArray())
        {
            JsonNode rule = rules.First(rule => JsonNode.DeepEquals(rule![peers], old![peers]))!;
            rule["ports"]!.AsArray().RemoveAll(port => Contains(old!["ports"]!.AsArray(), port));
        }

        // A rule without ports would allow all of them.
        rules.RemoveAll(static rule => rule!["ports"]!.AsArray().Count == 0);
        policy["metadata"]!["name"] = name;
        policy["spec"] = new JsonObject
        {
            ["podSelector"] = policy["spec"]!["podSelector"]!.DeepClone(),
            ["policyTypes"] = new JsonArray(direction),
            [field] = rules,
        };
        return policy;
    }

    private static JsonNode? Changes(JsonNode? before, JsonNode after) => (before, after) switch
    {
        _ when JsonNode.DeepEquals(before, after) => null,
        (JsonObject old, JsonObject fields) => ChangedFields(old, fields),
        (JsonArray old, JsonArray containers) when after.GetPropertyName() == "containers" =>
            new JsonArray(ChangedFields(old.Single()!.AsObject(), containers.Single()!.AsObject())),
        (JsonArray old, JsonArray items) when items.All(static item => item is JsonObject named && named.ContainsKey("name")) =>
            new JsonArray([.. items.Where(item => !Contains(old, item)).Select(static item => item!.DeepClone())]),
        (JsonArray, JsonArray) => null,
        _ => after.DeepClone(),
    };

    private static JsonObject ChangedFields(JsonObject before, JsonObject after)
    {
        JsonObject changed = [];
        foreach ((string name, JsonNode? value) in after)
        {
            // Kustomize finds a container by its name.
            JsonNode? change = name == "name" ? value!.DeepClone() : Changes(before[name], value!);
            if (change is not null)
                changed[name] = change;
        }

        return changed;
    }

    private static IEnumerable<JsonObject> Operations(string path, JsonNode? before, JsonNode? after) => (before, after) switch
    {
        _ when JsonNode.DeepEquals(before, after) => [],
        (_, null) => [new() { ["op"] = "remove", ["path"] = path }],
        (JsonObject old, JsonObject fields) => fields.SelectMany(field => Operations($"{path}/{field.Key}", old[field.Key], field.Value)),
        (JsonArray old, JsonArray items) => items.SelectMany((item, index) =>
            index < old.Count ? Operations($"{path}/{index}", old[index], item) : Operations($"{path}/-", null, item)),
        (_, { } value) => [new() { ["op"] = before is null ? "add" : "replace", ["path"] = path, ["value"] = value.DeepClone() }],
    };

    private static bool Contains(JsonArray items, JsonNode? item) => items.Any(other => JsonNode.DeepEquals(other, item));
}
