using System.Text;
using System.Text.RegularExpressions;
using Grid.Kubernetes.Tests.ControlPlane;
using k8s.Models;

namespace Grid.Kubernetes.Tests.Agent;

/// <summary>Resolves a container's environment variables.</summary>
internal static partial class ContainerEnvironment
{
    /// <summary>Returns the variables, or null if a required secret does not exist.</summary>
    public static Dictionary<string, string>? Resolve(V1Pod pod, PodLink link, ClusterState state)
    {
        V1Container container = pod.Spec.Containers[0];
        Dictionary<string, string> variables = new()
        {
            ["PATH"] = "/usr/sbin:/usr/bin:/sbin:/bin",
            ["HOME"] = "/home/app",
            ["HOSTNAME"] = pod.Name(),
            ["DOTNET_ROOT"] = Container.DotnetRoot,
            ["DOTNET_RUNNING_IN_CONTAINER"] = "true",
            ["KUBERNETES_SERVICE_HOST"] = $"{ControlPlaneProcesses.ServiceEndpoint.Address}",
            ["KUBERNETES_SERVICE_PORT"] = $"{ControlPlaneProcesses.ServiceEndpoint.Port}",
        };

        // A cgroup would change the machine. This setting makes the runtime size its heap as it does under the same limit.
        if (container.Resources?.Limits?.TryGetValue("memory", out ResourceQuantity? memory) == true)
            variables["DOTNET_GCTotalPhysicalMemory"] = $"{memory.ToInt64():X}";
        foreach (V1EnvVar variable in container.Env ?? [])
        {
            string? value = variable.ValueFrom switch
            {
                null => Expand(variable.Value ?? "", variables),
                { FieldRef: { } field } => ReadField(pod, link, field.FieldPath),
                { SecretKeyRef: { } key } => ReadSecret(state.Secrets.Find(pod.Namespace(), key.Name), key.Key),
                _ => throw new NotSupportedException($"The agent does not support the source of {variable.Name}."),
            };
            if (value is not null)
                variables[variable.Name] = value;
            else if (variable.ValueFrom?.SecretKeyRef.Optional != true)
                return null;
        }

        return variables;
    }

    /// <summary>Replaces each <c>$(NAME)</c> that names a variable.</summary>
    public static string Expand(string text, IReadOnlyDictionary<string, string> variables) =>
        Reference().Replace(text, match => variables.GetValueOrDefault(match.Groups[1].Value, match.Value));

    private static string? ReadSecret(V1Secret? secret, string key) =>
        secret is not null && secret.Data.TryGetValue(key, out byte[]? value) ? Encoding.UTF8.GetString(value) : null;

    private static string ReadField(V1Pod pod, PodLink link, string path) => path.Split('\'') switch
    {
        ["metadata.name"] => pod.Name(),
        ["metadata.namespace"] => pod.Namespace(),
        ["metadata.labels[", string label, "]"] => pod.GetLabel(label) ?? "",
        ["spec.nodeName"] => pod.Spec.NodeName,
        ["status.podIP"] => link.Address.ToString(),
        _ => throw new NotSupportedException($"The agent does not support the field {path}."),
    };

    [GeneratedRegex(@"\$\((\w+)\)")]
    private static partial Regex Reference();
}
