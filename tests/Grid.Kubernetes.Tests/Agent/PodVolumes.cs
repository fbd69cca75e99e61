using System.Runtime.InteropServices;
using System.Text;
using Grid.Kubernetes.Tests.ControlPlane;
using k8s.Models;

namespace Grid.Kubernetes.Tests.Agent;

/// <summary>The folders behind a pod's volumes.</summary>
internal sealed partial class PodVolumes(V1Pod pod, ClusterState state, AccountTokens tokens)
{
    private readonly Dictionary<string, string> _versions = [];

    /// <summary>Returns the folder of a volume. Call <see cref="Sync"/> first.</summary>
    public string FolderOf(string name) => pod.Spec.Volumes.Single(volume => volume.Name == name).PersistentVolumeClaim is { } claim
        ? FindVolume(claim)!.Spec.Local.Path
        : Sandbox.Work("pods", pod.Uid(), "volumes", name);

    /// <summary>Updates the files of ConfigMaps, secrets and service accounts.</summary>
    /// <returns>The name of a volume whose source does not exist, or null.</returns>
    public string? Sync() => (pod.Spec.Volumes ?? []).Where(volume => !TrySync(volume)).ToArray().FirstOrDefault()?.Name;

    /// <summary>Opens empty directories to every user, and gives them and the writable claims to the pod's <c>fsGroup</c>.</summary>
    public async Task SetOwnershipAsync()
    {
        foreach (V1Volume volume in pod.Spec.Volumes ?? [])
        {
            if (volume.EmptyDir is not null)
                await Command.RunAsync("chmod", "777", FolderOf(volume.Name));
            bool isWritable = volume.EmptyDir is not null || volume.PersistentVolumeClaim is { ReadOnlyProperty: not true };
            if (isWritable && pod.Spec.SecurityContext?.FsGroup is { } group)
                await Command.RunAsync(
                    "sh", "-ec", $"chgrp -R {group} \"$0\"; chmod -R g+rwX \"$0\"; chmod g+s \"$0\"", FolderOf(volume.Name));
        }
    }

    private V1PersistentVolume? FindVolume(V1PersistentVolumeClaimVolumeSource source) =>
        state.Claims.Find(pod.Namespace(), source.ClaimName)?.Spec.VolumeName is { } name ? state.Volumes.Find(null, name) : null;

    private bool TrySync(V1Volume volume)
    {
        switch (volume)
        {
            case { EmptyDir: not null }:
                return true;
            case { PersistentVolumeClaim: { } claim }:
                return FindVolume(claim) is not null;
            case { ConfigMap: { Items: null } source }:
                if (state.ConfigMaps.Find(pod.Namespace(), source.Name) is not { } map)
                    return source.Optional == true;
                Write(volume.Name, map.ResourceVersion(), map.Data.Select(static file => (file.Key, Encoding.UTF8.GetBytes(file.Value))));
                return true;
            case { Secret: { Items: null } source }:
                if (state.Secrets.Find(pod.Namespace(), source.SecretName) is not { } secret)
                    return source.Optional == true;
                Write(volume.Name, secret.ResourceVersion(), secret.Data.Select(static file => (file.Key, file.Value)));
                return true;
            case { Projected.Sources: [{ ServiceAccountToken: not null }, { ConfigMap: { } authority }, { DownwardAPI: not null }] }:
                if (tokens.Find(pod) is not { } token || state.ConfigMaps.Find(pod.Namespace(), authority.Name) is not { } root)
                    return false;
                (string Name, string Text)[] files =
                    [("token", token.Text), ("ca.crt", root.Data["ca.crt"]), ("namespace", pod.Namespace())];
                Write(volume.Name, $"{token.IssuedAt}", files.Select(static file => (file.Name, Encoding.UTF8.GetBytes(file.Text))));
                return true;
            default:
                throw new NotSupportedException($"The agent does not support the volume '{volume.Name}' of pod {pod.Name()}.");
        }
    }

    /// <summary>
    /// Replaces all files at once, as the kubelet does: each is a link into <c>..data</c>, which is a link to the current version.
    /// </summary>
    private void Write(string volume, string version, IEnumerable<(string Name, byte[] Content)> files)
    {
        string? previous = _versions.GetValueOrDefault(volume);
        if (previous == version)
            return;
        string folder = FolderOf(volume), next = Directory.CreateDirectory($"{folder}/..{version}").FullName;
        foreach ((string name, byte[] content) in files)
            File.WriteAllBytes($"{next}/{name}", content);
        File.CreateSymbolicLink($"{folder}/..data_tmp", $"..{version}");
        if (Rename($"{folder}/..data_tmp", $"{folder}/..data") != 0)
            throw new IOException($"Failed to update {folder}: {Marshal.GetLastPInvokeErrorMessage()}");
        foreach ((string name, _) in files.Where(file => !File.Exists($"{folder}/{file.Name}")))
            File.CreateSymbolicLink($"{folder}/{name}", $"..data/{name}");
        if (previous is not null)
            Directory.Delete($"{folder}/..{previous}", recursive: true);
        _versions[volume] = version;
    }

    /// <summary>The runtime's methods cannot replace a link to a folder atomically.</summary>
    [LibraryImport("libc", EntryPoint = "rename", StringMarshalling = StringMarshalling.Utf8, SetLastError = true)]
    private static partial int Rename(string from, string to);
}
